use std::io::{self, Read, Seek, SeekFrom, Write};
use std::ops::{Bound, RangeBounds};
use std::path::Path;

use crate::{ffi::*, streams::seek_target, sys::*, Client, Metadata, Result};

impl Client {
    /// `path` contains all files of the session, and the key must be allowed to read it.
    pub fn session(&self, path: impl AsRef<Path>) -> Result<Session> {
        let path = c_path(path)?;
        unsafe { object(|out| vortex_session_open(self.raw(), path.as_ptr(), std::ptr::null(), out)).map(Session) }
    }
}

/// Owns open files and locks, which are released if the program dies or reaches no node for 15 s. It ends when it and
/// its files are dropped.
pub struct Session(Owned<vortex_session>);

#[derive(Clone, Copy, Debug, Default)]
pub struct OpenOptions {
    /// Create the file if it does not exist.
    pub create: bool,
    /// Create it, and fail with `Exists` if it does.
    pub create_new: bool,
    pub truncate: bool,
    /// Writes go to the end of the file, and leave the position for reads as it is.
    pub append: bool,
    /// Of a new file (default: 0o644).
    pub mode: Option<u32>,
}

impl Session {
    /// Opens an existing file for reading and writing.
    pub fn open(&self, path: impl AsRef<Path>) -> Result<File> {
        self.open_with(path, OpenOptions::default())
    }

    /// Creates or truncates a file.
    pub fn create(&self, path: impl AsRef<Path>) -> Result<File> {
        self.open_with(path, OpenOptions { create: true, truncate: true, ..Default::default() })
    }

    pub fn open_with(&self, path: impl AsRef<Path>, options: OpenOptions) -> Result<File> {
        let (path, mode) = (c_path(path)?, options.mode.unwrap_or(0o644));
        let flag = |set, bit| if set { bit } else { 0 };
        let flags = flag(options.create, VORTEX_OPEN_CREATE)
            | flag(options.create_new, VORTEX_OPEN_IF_ABSENT)
            | flag(options.truncate, VORTEX_OPEN_TRUNCATE);
        let handle = unsafe { object(|out| vortex_file_open(self.0.raw, path.as_ptr(), flags, mode, out)) }?;
        Ok(File { handle, position: 0, append: options.append })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockMode {
    Shared,
    Exclusive,
}

fn offset_and_length(range: impl RangeBounds<u64>) -> (u64, u64) {
    let start = match range.start_bound() {
        Bound::Included(&first) => first,
        Bound::Excluded(&before) => before.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(&last) => last.saturating_add(1),
        Bound::Excluded(&end) => end,
        Bound::Unbounded => u64::MAX,
    };
    (start, end.saturating_sub(start))
}

/// An open file, which stays usable whichever client renames or removes it. Other clients see its changes at once.
/// They are durable after `sync_all()` or `close()`, and otherwise after about a second.
pub struct File {
    handle: Owned<vortex_file>,
    position: u64,
    append: bool,
}

impl File {
    /// Size and time include buffered changes; the version does not.
    pub fn metadata(&self) -> Result<Metadata> {
        unsafe { object(|out| vortex_file_stat(self.handle.raw, out)).map(|info| Metadata::from_c(&info)) }
    }

    /// Fills `into`, except at the end of the file.
    pub fn read_at(&self, into: &mut [u8], offset: u64) -> Result<usize> {
        unsafe { value(|out| vortex_file_read_at(self.handle.raw, offset, into.as_mut_ptr().cast(), into.len(), out)) }
    }

    pub fn write_all_at(&self, data: &[u8], offset: u64) -> Result<()> {
        unsafe { check(vortex_file_write_at(self.handle.raw, offset, data.as_ptr().cast(), data.len())) }
    }

    pub fn set_len(&self, size: u64) -> Result<()> {
        unsafe { check(vortex_file_resize(self.handle.raw, size)) }
    }

    /// Fails with `Expired` if changes were dropped, because a lease or lock was lost.
    pub fn sync_all(&self) -> Result<()> {
        unsafe { check(vortex_file_sync(self.handle.raw)) }
    }

    /// Syncs, and releases the locks. Dropping does that too, but cannot report an error.
    pub fn close(self) -> Result<()> {
        unsafe { check(vortex_file_close(self.handle.raw)) }
    }

    /// Waits for an advisory lock, which mounts respect; `..` is the whole file. `InUse` reports a deadlock.
    pub fn lock(&self, mode: LockMode, range: impl RangeBounds<u64>) -> Result<()> {
        let (offset, length) = offset_and_length(range);
        unsafe { check(vortex_file_lock(self.handle.raw, mode == LockMode::Exclusive, offset, length)) }
    }

    /// Returns false if another lock blocks it.
    pub fn try_lock(&self, mode: LockMode, range: impl RangeBounds<u64>) -> Result<bool> {
        let (offset, length) = offset_and_length(range);
        unsafe { value(|out| vortex_file_try_lock(self.handle.raw, mode == LockMode::Exclusive, offset, length, out)) }
    }

    pub fn unlock(&self, range: impl RangeBounds<u64>) -> Result<()> {
        let (offset, length) = offset_and_length(range);
        unsafe { check(vortex_file_unlock(self.handle.raw, offset, length)) }
    }
}

impl Read for File {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let count = self.read_at(into, self.position)?;
        self.position += count as u64;
        Ok(count)
    }
}

impl Write for File {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        if self.append {
            unsafe { check(vortex_file_append(self.handle.raw, data.as_ptr().cast(), data.len())) }?;
        } else {
            self.write_all_at(data, self.position)?;
            self.position += data.len() as u64;
        }
        Ok(data.len())
    }

    /// Does nothing, as for a local file: other clients see all writes already.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for File {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.position = seek_target(to, self.position, || Ok(self.metadata()?.size))?;
        Ok(self.position)
    }
}
