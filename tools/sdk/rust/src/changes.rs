use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use crate::{ffi::*, sys::*, Client, FileType, Result, Version};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    /// It may replace a file. A directory that was moved into the tree has entries already.
    Created,
    Modified,
    Attributes,
    /// Or moved out of the tree, with everything below it.
    Removed,
    Renamed,
    /// Anything below this directory may have changed.
    Rescan,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Change {
    pub kind: ChangeKind,
    pub file_type: FileType,
    /// At the time of the change.
    pub path: PathBuf,
    /// The former path of what was renamed or exchanged.
    pub from: Option<PathBuf>,
    /// Differs from `path` if a directory above was moved since; `None` if that has left the tree.
    pub present_path: Option<PathBuf>,
    pub present_from: Option<PathBuf>,
    pub size: u64,
    pub version: Version,
    pub time: SystemTime,
}

unsafe fn change_of(change: &vortex_change) -> Change {
    let optional = |path| Some(os_string(path)).filter(|path| !path.is_empty()).map(PathBuf::from);
    let kind = match change.kind {
        VORTEX_CHANGE_CREATED => ChangeKind::Created,
        VORTEX_CHANGE_MODIFIED => ChangeKind::Modified,
        VORTEX_CHANGE_ATTRIBUTES => ChangeKind::Attributes,
        VORTEX_CHANGE_REMOVED => ChangeKind::Removed,
        VORTEX_CHANGE_RENAMED => ChangeKind::Renamed,
        _ => ChangeKind::Rescan,
    };
    Change {
        kind,
        file_type: FileType::from_c(change.file_type),
        path: os_string(change.path).into(),
        from: optional(change.from),
        present_path: optional(change.present_path),
        present_from: optional(change.present_from),
        size: change.size,
        version: change.version,
        time: time(change.time),
    }
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ChangePage {
    pub changes: Vec<Change>,
    /// For the next call. Store it after the changes are processed.
    pub cursor: String,
    /// If false, nothing is left that was acknowledged before the call.
    pub more: bool,
}

impl Client {
    /// The next changes below a directory; if there are none, waits for some. No cursor stands for the present. After
    /// `Expired`, take a new cursor and read the tree again.
    pub fn changes(&self, path: impl AsRef<Path>, cursor: Option<&str>, wait: Duration) -> Result<ChangePage> {
        let (path, cursor) = (c_path(path)?, c_text(cursor.unwrap_or(""))?);
        let wait_ms = wait.as_millis().try_into().unwrap_or(u32::MAX);
        unsafe {
            let page = object(|out| vortex_changes_read(self.raw(), path.as_ptr(), cursor.as_ptr(), wait_ms, out))?;
            let changes = list(page.changes, page.count, |change| change_of(change));
            Ok(ChangePage { changes, cursor: string(page.cursor), more: page.more })
        }
    }
}
