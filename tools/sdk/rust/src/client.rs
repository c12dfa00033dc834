use std::ffi::{CString, OsStr};
use std::time::{Duration, SystemTime};
use std::{mem::size_of, path::Path, sync::Arc};

use crate::{ffi::*, sys::*, DirEntry, Metadata, Result, Version};

const PAGE_ENTRIES: u32 = 1000;

#[derive(Clone, Copy, Debug, Default)]
pub struct ConnectOptions {
    /// For each request (default: 30 s).
    pub timeout: Option<Duration>,
    /// The cluster does not use TLS.
    pub plain: bool,
}

/// A change with `Some(version)` fails with `PreconditionFailed` unless the file has that version.
pub type Condition = Option<Version>;

fn c_condition(only_if: Condition) -> u64 {
    // No file has the version 0, which stands for any version in C.
    only_if.map_or(0, |version| if version == 0 { u64::MAX } else { version })
}

#[derive(Clone, Copy, Debug, Default)]
pub struct StoreOptions {
    /// Fail with `Exists` if the file exists.
    pub if_absent: bool,
    pub if_version: Condition,
    /// Of a new file; 0 stands for 0o644.
    pub mode: u32,
}

impl StoreOptions {
    pub(crate) fn to_c(self) -> vortex_store_options {
        vortex_store_options {
            struct_size: size_of::<vortex_store_options>(),
            if_version: c_condition(self.if_version),
            if_absent: self.if_absent.into(),
            mode: self.mode,
            uid: 0,
            gid: 0,
            modified: 0,
        }
    }
}

/// Only the fields that are set are changed.
#[derive(Clone, Copy, Debug, Default)]
pub struct Attributes {
    pub mode: Option<u32>,
    pub uid: Option<u32>,
    pub gid: Option<u32>,
    pub modified: Option<SystemTime>,
}

/// A connection to a cluster, which its clones share. Paths are absolute. Changes are durable when they return.
#[derive(Clone)]
pub struct Client(Arc<Owned<vortex_client>>);

impl Client {
    /// `addresses` has "host:port" of one or more nodes, separated by commas. `key` is the text of an access key.
    pub fn connect(addresses: &str, key: &str) -> Result<Self> {
        Self::connect_with(addresses, key, ConnectOptions::default())
    }

    pub fn connect_with(addresses: &str, key: &str, options: ConnectOptions) -> Result<Self> {
        let (addresses, key) = (c_text(addresses)?, c_text(key.trim())?);
        let options = vortex_connect_options {
            struct_size: size_of::<vortex_connect_options>(),
            addresses: addresses.as_ptr(),
            key_file: std::ptr::null(),
            key: key.as_ptr(),
            timeout_ms: options.timeout.map_or(0, |time| time.as_millis().clamp(1, u32::MAX.into()) as u32),
            plain: options.plain.into(),
        };
        Ok(Self(Arc::new(unsafe { object(|out| vortex_connect(&options, out)) }?)))
    }

    pub(crate) fn raw(&self) -> *mut vortex_client {
        self.0.raw
    }

    /// Creates or replaces a file atomically.
    pub fn write(&self, path: impl AsRef<Path>, data: impl AsRef<[u8]>) -> Result<Version> {
        self.write_with(path, data, StoreOptions::default())
    }

    pub fn write_with(&self, path: impl AsRef<Path>, data: impl AsRef<[u8]>, options: StoreOptions) -> Result<Version> {
        let (path, data, options) = (c_path(path)?, data.as_ref(), options.to_c());
        unsafe { value(|out| vortex_store(self.raw(), path.as_ptr(), data.as_ptr().cast(), data.len(), &options, out)) }
    }

    /// Overwrites an existing file from `offset` on, extending it if necessary.
    pub fn write_at(&self, path: impl AsRef<Path>, offset: u64, data: &[u8], only_if: Condition) -> Result<Version> {
        let (path, only_if) = (c_path(path)?, c_condition(only_if));
        unsafe {
            value(|out| {
                vortex_write_at(self.raw(), path.as_ptr(), offset, data.as_ptr().cast(), data.len(), only_if, out)
            })
        }
    }

    /// Appends to a file; creates it if it does not exist.
    pub fn append(&self, path: impl AsRef<Path>, data: &[u8], only_if: Condition) -> Result<Version> {
        let (path, only_if) = (c_path(path)?, c_condition(only_if));
        unsafe { value(|out| vortex_append(self.raw(), path.as_ptr(), data.as_ptr().cast(), data.len(), only_if, out)) }
    }

    /// Truncates a file, or extends it with a hole.
    pub fn set_len(&self, path: impl AsRef<Path>, size: u64, only_if: Condition) -> Result<Version> {
        let path = c_path(path)?;
        unsafe { value(|out| vortex_resize(self.raw(), path.as_ptr(), size, c_condition(only_if), out)) }
    }

    /// Copies by reference, without transferring data.
    pub fn copy(&self, path: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<Version> {
        let (path, to) = (c_path(path)?, c_path(to)?);
        unsafe { value(|out| vortex_copy(self.raw(), path.as_ptr(), to.as_ptr(), out)) }
    }

    pub fn metadata(&self, path: impl AsRef<Path>) -> Result<Metadata> {
        self.stat(c_path(path)?, true)
    }

    /// Describes a symbolic link instead of its target.
    pub fn symlink_metadata(&self, path: impl AsRef<Path>) -> Result<Metadata> {
        self.stat(c_path(path)?, false)
    }

    fn stat(&self, path: CString, follow: bool) -> Result<Metadata> {
        unsafe { object(|out| vortex_stat(self.raw(), path.as_ptr(), follow, out)).map(|info| Metadata::from_c(&info)) }
    }

    pub fn set_attributes(&self, path: impl AsRef<Path>, change: Attributes, only_if: Condition) -> Result<()> {
        let change = vortex_attributes {
            struct_size: size_of::<vortex_attributes>(),
            set: change.mode.map_or(0, |_| VORTEX_SET_MODE)
                | change.uid.map_or(0, |_| VORTEX_SET_UID)
                | change.gid.map_or(0, |_| VORTEX_SET_GID)
                | change.modified.map_or(0, |_| VORTEX_SET_MODIFIED),
            mode: change.mode.unwrap_or(0),
            uid: change.uid.unwrap_or(0),
            gid: change.gid.unwrap_or(0),
            modified: change.modified.map_or(0, c_time),
        };
        unsafe { check(vortex_set_attributes(self.raw(), c_path(path)?.as_ptr(), &change, c_condition(only_if))) }
    }

    pub fn set_xattr(&self, path: impl AsRef<Path>, name: impl AsRef<OsStr>, data: &[u8]) -> Result<()> {
        let (path, name) = (c_path(path)?, c_text(name)?);
        unsafe {
            check(vortex_set_xattr(self.raw(), path.as_ptr(), name.as_ptr(), data.as_ptr().cast(), data.len(), 0))
        }
    }

    pub fn remove_xattr(&self, path: impl AsRef<Path>, name: impl AsRef<OsStr>) -> Result<()> {
        unsafe { check(vortex_remove_xattr(self.raw(), c_path(path)?.as_ptr(), c_text(name)?.as_ptr(), 0)) }
    }

    pub fn read_dir(&self, path: impl AsRef<Path>) -> Result<ReadDir> {
        let mut entries = ReadDir { client: self.clone(), path: c_path(path)?, page: vec![].into_iter(), after: None };
        entries.load(CString::default())?;
        Ok(entries)
    }

    pub fn create_dir(&self, path: impl AsRef<Path>) -> Result<()> {
        unsafe { check(vortex_make_directory(self.raw(), c_path(path)?.as_ptr(), false)) }
    }

    /// Creates missing parents, too, and succeeds when the directory exists.
    pub fn create_dir_all(&self, path: impl AsRef<Path>) -> Result<()> {
        unsafe { check(vortex_make_directory(self.raw(), c_path(path)?.as_ptr(), true)) }
    }

    pub fn symlink(&self, target: impl AsRef<Path>, path: impl AsRef<Path>) -> Result<()> {
        unsafe { check(vortex_make_symlink(self.raw(), c_path(target)?.as_ptr(), c_path(path)?.as_ptr())) }
    }

    pub fn hard_link(&self, path: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<()> {
        unsafe { check(vortex_link(self.raw(), c_path(path)?.as_ptr(), c_path(to)?.as_ptr())) }
    }

    /// Renames a file or directory atomically, and replaces `to`.
    pub fn rename(&self, path: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<()> {
        self.rename_if(path, to, None)
    }

    /// The condition concerns `path`, which must not be a directory then.
    pub fn rename_if(&self, path: impl AsRef<Path>, to: impl AsRef<Path>, only_if: Condition) -> Result<()> {
        let (path, to) = (c_path(path)?, c_path(to)?);
        unsafe { check(vortex_rename(self.raw(), path.as_ptr(), to.as_ptr(), false, c_condition(only_if))) }
    }

    /// Fails with `Exists` if `to` does.
    pub fn rename_no_replace(&self, path: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<()> {
        unsafe { check(vortex_rename(self.raw(), c_path(path)?.as_ptr(), c_path(to)?.as_ptr(), true, 0)) }
    }

    /// Exchanges two existing names atomically, whatever the types of their files.
    pub fn exchange(&self, path: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<()> {
        unsafe { check(vortex_exchange(self.raw(), c_path(path)?.as_ptr(), c_path(to)?.as_ptr())) }
    }

    pub fn remove_file(&self, path: impl AsRef<Path>) -> Result<()> {
        self.remove_file_if(path, None)
    }

    pub fn remove_file_if(&self, path: impl AsRef<Path>, only_if: Condition) -> Result<()> {
        unsafe { check(vortex_remove(self.raw(), c_path(path)?.as_ptr(), c_condition(only_if))) }
    }

    pub fn remove_dir(&self, path: impl AsRef<Path>) -> Result<()> {
        unsafe { check(vortex_remove_directory(self.raw(), c_path(path)?.as_ptr())) }
    }

    /// Returns the number of removed entries.
    pub fn remove_dir_all(&self, path: impl AsRef<Path>) -> Result<u64> {
        let path = c_path(path)?;
        unsafe { value(|out| vortex_remove_tree(self.raw(), path.as_ptr(), out)) }
    }
}

/// The entries of a directory by name, which are loaded page by page. It ends after an error.
pub struct ReadDir {
    client: Client,
    path: CString,
    page: std::vec::IntoIter<DirEntry>,
    after: Option<CString>, // where the next page begins, if there is one
}

impl ReadDir {
    fn load(&mut self, after: CString) -> Result<()> {
        let (client, path) = (self.client.raw(), self.path.as_ptr());
        let listing = unsafe { object(|out| vortex_list(client, path, after.as_ptr(), PAGE_ENTRIES, out)) }?;
        let page = unsafe {
            list(listing.entries, listing.count, |entry| DirEntry {
                name: os_string(entry.name),
                metadata: Metadata::from_c(&*entry.info),
            })
        };
        if listing.more {
            self.after = Some(page.last().map_or(Ok(after), |last| c_text(&last.name))?);
        }
        self.page = page.into_iter();
        Ok(())
    }
}

impl Iterator for ReadDir {
    type Item = Result<DirEntry>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.page.len() == 0 {
            let after = self.after.take()?;
            if let Err(error) = self.load(after) {
                return Some(Err(error));
            }
        }
        self.page.next().map(Ok)
    }
}
