use std::{collections::BTreeMap, ffi::OsString, path::PathBuf, time::SystemTime};

use crate::{ffi::*, sys::*};

/// Every change of content or attributes gives a file a new version.
pub type Version = u64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileType {
    File,
    Directory,
    Symlink,
    /// A fifo, socket or device file, which has a meaning only in mounts.
    Special,
}

impl FileType {
    pub(crate) fn from_c(number: u32) -> Self {
        match number {
            VORTEX_TYPE_REGULAR => Self::File,
            VORTEX_TYPE_DIRECTORY => Self::Directory,
            VORTEX_TYPE_SYMLINK => Self::Symlink,
            _ => Self::Special,
        }
    }
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Metadata {
    pub file_type: FileType,
    pub size: u64,
    pub version: Version,
    /// Depends on the content only.
    pub etag: String,
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
    pub links: u32,
    pub modified: SystemTime,
    /// Of a symbolic link.
    pub target: Option<PathBuf>,
    pub xattrs: BTreeMap<OsString, Vec<u8>>,
}

impl Metadata {
    pub fn is_dir(&self) -> bool {
        self.file_type == FileType::Directory
    }

    pub(crate) unsafe fn from_c(info: &vortex_info) -> Self {
        let xattr = |xattr: &vortex_xattr| (os_string(xattr.name), array(xattr.value.cast::<u8>(), xattr.size).into());
        Self {
            file_type: FileType::from_c(info.file_type),
            size: info.size,
            version: info.version,
            etag: string(info.etag),
            mode: info.mode,
            uid: info.uid,
            gid: info.gid,
            links: info.links,
            modified: time(info.modified),
            target: (info.file_type == VORTEX_TYPE_SYMLINK).then(|| os_string(info.target).into()),
            xattrs: list(info.xattrs, info.xattr_count, xattr).into_iter().collect(),
        }
    }
}

#[derive(Clone, Debug)]
pub struct DirEntry {
    pub name: OsString,
    pub metadata: Metadata,
}
