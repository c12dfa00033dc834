use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::{ffi::*, sys::*, Client, FileType, Result};

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Snapshot {
    pub name: String,
    /// Where it is read like any directory.
    pub path: PathBuf,
    pub created: SystemTime,
    /// A client did not respond, so files that it had not synced may be missing.
    pub unconfirmed: bool,
}

unsafe fn snapshot_of(made: &vortex_snapshot) -> Snapshot {
    Snapshot {
        name: string(made.name),
        path: os_string(made.path).into(),
        created: time(made.created),
        unconfirmed: made.unconfirmed,
    }
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TrashItem {
    pub path: PathBuf,
    pub file_type: FileType,
    pub size: u64,
    pub removed: SystemTime,
    pub expires: SystemTime,
    /// Tells removals of the same path apart.
    pub id: u64,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Restored {
    pub restored: u64,
    /// Their names are taken, or they have expired meanwhile.
    pub skipped: u64,
}

impl Client {
    /// Keeps a directory with everything below it as it is now. Requires an administration key.
    pub fn create_snapshot(&self, path: impl AsRef<Path>, name: &str) -> Result<Snapshot> {
        let (path, name) = (c_path(path)?, c_text(name)?);
        unsafe {
            let made = object(|out| vortex_snapshot_create(self.raw(), path.as_ptr(), name.as_ptr(), out))?;
            Ok(snapshot_of(&made))
        }
    }

    pub fn snapshots(&self, path: impl AsRef<Path>) -> Result<Vec<Snapshot>> {
        let path = c_path(path)?;
        unsafe {
            let all = object(|out| vortex_snapshot_list(self.raw(), path.as_ptr(), out))?;
            Ok(list(all.snapshots, all.count, |one| snapshot_of(one)))
        }
    }

    pub fn remove_snapshot(&self, path: impl AsRef<Path>, name: &str) -> Result<()> {
        unsafe { check(vortex_snapshot_remove(self.raw(), c_path(path)?.as_ptr(), c_text(name)?.as_ptr())) }
    }

    /// What was removed at the path or below it, by path, and for each path the latest removal first.
    pub fn trash(&self, path: impl AsRef<Path>) -> Result<Vec<TrashItem>> {
        let path = c_path(path)?;
        unsafe {
            let all = object(|out| vortex_trash_list(self.raw(), path.as_ptr(), out))?;
            Ok(list(all.items, all.count, |item| TrashItem {
                path: os_string(item.path).into(),
                file_type: FileType::from_c(item.file_type),
                size: item.size,
                removed: time(item.removed),
                expires: time(item.expires),
                id: item.id,
            }))
        }
    }

    /// Restores the item `id`, or the latest removal of the path and of each path below it. Replaces nothing.
    pub fn restore(&self, path: impl AsRef<Path>, id: Option<u64>) -> Result<Restored> {
        let (path, id) = (c_path(path)?, id.unwrap_or(0));
        let tree = unsafe { object(|out| vortex_trash_restore(self.raw(), path.as_ptr(), id, std::ptr::null(), out)) }?;
        Ok(Restored { restored: tree.restored, skipped: tree.skipped })
    }

    /// Deletes the items permanently, and returns their number.
    pub fn empty_trash(&self, path: impl AsRef<Path>) -> Result<u64> {
        let path = c_path(path)?;
        unsafe { value(|out| vortex_trash_empty(self.raw(), path.as_ptr(), out)) }
    }
}
