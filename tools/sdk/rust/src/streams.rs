use std::io::{self, Read, Seek, SeekFrom, Write};
use std::{ffi::CString, path::Path};

use crate::{ffi::*, sys::*, Client, Code, Error, Metadata, Result, StoreOptions, Version};

impl Client {
    /// Reads a whole file into memory.
    pub fn read(&self, path: impl AsRef<Path>) -> Result<Vec<u8>> {
        let mut reader = self.reader(path)?;
        let (size, mut bytes) = (reader.metadata.size as usize, Vec::new());
        let too_large = |_| Error::new(Code::TooLarge, "too_large", "the file does not fit in memory; use a Reader");
        bytes.try_reserve_exact(size).map_err(too_large)?;
        bytes.resize(size, 0);
        while reader.read_some(&mut bytes[reader.position as usize..])? > 0 {}
        Ok(bytes)
    }

    pub fn reader(&self, path: impl AsRef<Path>) -> Result<Reader> {
        let path = c_path(path)?;
        let (stream, metadata) = self.stream_from(&path, 0)?;
        Ok(Reader { client: self.clone(), path, metadata, position: 0, stream, stream_position: 0 })
    }

    fn stream_from(&self, path: &CString, offset: u64) -> Result<(Owned<vortex_reader>, Metadata)> {
        unsafe {
            let stream = object(|out| vortex_reader_open(self.raw(), path.as_ptr(), offset, u64::MAX, out))?;
            let info = object(|out| vortex_reader_info(stream.raw, out))?;
            Ok((stream, Metadata::from_c(&info)))
        }
    }

    pub fn writer(&self, path: impl AsRef<Path>) -> Result<Writer> {
        self.writer_with(path, StoreOptions::default())
    }

    /// Errors that concern the path or a condition are returned by a write, or by the commit.
    pub fn writer_with(&self, path: impl AsRef<Path>, options: StoreOptions) -> Result<Writer> {
        let path = c_path(path)?;
        unsafe { object(|out| vortex_writer_open(self.raw(), path.as_ptr(), &options.to_c(), out)).map(Writer) }
    }
}

pub(crate) fn seek_target(to: SeekFrom, position: u64, size: impl FnOnce() -> Result<u64>) -> Result<u64> {
    let (base, distance) = match to {
        SeekFrom::Start(offset) => (offset, 0),
        SeekFrom::Current(distance) => (position, distance),
        SeekFrom::End(distance) => (size()?, distance),
    };
    u64::try_from(i128::from(base) + i128::from(distance))
        .map_err(|_| Error::invalid_argument("cannot seek to a negative or overflowing position"))
}

/// Reads one content of a file, with read-ahead. A read after a seek opens the path again, and fails with
/// `PreconditionFailed` if it has another content by then. A [`File`](crate::File) is faster for many seeks.
pub struct Reader {
    client: Client,
    path: CString,
    metadata: Metadata,
    position: u64,
    stream: Owned<vortex_reader>,
    stream_position: u64,
}

impl Reader {
    pub fn metadata(&self) -> &Metadata {
        &self.metadata
    }

    fn read_some(&mut self, into: &mut [u8]) -> Result<usize> {
        if self.position >= self.metadata.size {
            return Ok(0);
        }
        if self.position != self.stream_position {
            let (stream, metadata) = self.client.stream_from(&self.path, self.position)?;
            if metadata.etag != self.metadata.etag {
                let message = format!("{:?} has changed since it was opened", self.path);
                return Err(Error::new(Code::PreconditionFailed, "precondition_failed", &message));
            }
            (self.stream, self.stream_position) = (stream, self.position);
        }
        let count =
            unsafe { value(|out| vortex_reader_read(self.stream.raw, into.as_mut_ptr().cast(), into.len(), out)) }?;
        self.position += count as u64;
        self.stream_position = self.position;
        Ok(count)
    }
}

impl Read for Reader {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        Ok(self.read_some(into)?)
    }
}

impl Seek for Reader {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.position = seek_target(to, self.position, || Ok(self.metadata.size))?;
        Ok(self.position)
    }
}

/// Writes a whole file, with a buffer of its own. If it is dropped without a commit, the file stays as it was.
#[must_use = "the data is discarded without commit()"]
pub struct Writer(Owned<vortex_writer>);

impl Writer {
    /// Gives the file its new content, atomically and durably.
    pub fn commit(self) -> Result<Version> {
        unsafe { value(|out| vortex_writer_commit(self.0.raw, out)) }
    }
}

impl Write for Writer {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        unsafe { check(vortex_writer_write(self.0.raw, data.as_ptr().cast(), data.len())) }?;
        Ok(data.len())
    }

    /// Does nothing: only a commit changes the file.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
