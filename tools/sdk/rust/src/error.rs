use std::{fmt, io};

use crate::{ffi, sys};

pub type Result<T> = std::result::Result<T, Error>;

macro_rules! codes {
    ($($name:ident = $number:literal,)*) => {
        /// Why a call has failed.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum Code { $($name = $number,)* }

        fn code_of(number: u32) -> Code {
            match number {
                $($number => Code::$name,)*
                _ => Code::Failed,
            }
        }
    };
}

codes! {
    Internal = 1,
    Cancelled = 2,
    TimedOut = 3,
    Busy = 4,
    Unreachable = 5,
    Closed = 6,
    EndOfStream = 7,
    InvalidArgument = 8,
    BadConfig = 9,
    BadMessage = 10,
    UnsupportedVersion = 11,
    UnknownMethod = 12,
    TooLarge = 13,
    WrongCluster = 14,
    Unauthenticated = 15,
    PermissionDenied = 16,
    Expired = 17,
    NotFound = 18,
    Exists = 19,
    PreconditionFailed = 20,
    NotEmpty = 21,
    IsDirectory = 22,
    NotDirectory = 23,
    InvalidPath = 24,
    TooFewNodes = 25,
    Damaged = 26,
    OutcomeUnknown = 27,
    NoSpace = 28,
    MetadataFull = 29,
    IoError = 30,
    InUse = 31,
    NotLeader = 32,
    Stale = 33,
    Unsupported = 34,
    Failed = 35,
    Superseded = 36,
    SecretReplaced = 37,
    Forgotten = 38,
}

/// Decide by `code`, and show `message` to users.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Error {
    /// `Failed` for a code of a newer library.
    pub code: Code,
    /// The name of the code, such as "not_found".
    pub name: String,
    pub message: String,
    /// The same call may succeed later.
    pub retry_may_help: bool,
    /// `NoSpace` because of a quota, not because the cluster is full.
    pub quota_exceeded: bool,
}

impl Error {
    /// The error within one that `Read`, `Write` or `Seek` has returned.
    pub fn within(error: &io::Error) -> Option<&Error> {
        error.get_ref()?.downcast_ref()
    }

    pub(crate) fn new(code: Code, name: &str, message: &str) -> Self {
        Self { code, name: name.into(), message: message.into(), retry_may_help: false, quota_exceeded: false }
    }

    pub(crate) fn invalid_argument(message: &str) -> Self {
        Self::new(Code::InvalidArgument, "invalid_argument", message)
    }

    pub(crate) unsafe fn from_c(error: &sys::vortex_error) -> Self {
        Self {
            code: code_of(error.code),
            name: ffi::string(error.name),
            message: ffi::string(error.message),
            retry_may_help: error.retry_may_help,
            quota_exceeded: error.quota_exceeded,
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.write_str(&self.message)
    }
}

impl std::error::Error for Error {}

impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        let kind = match error.code {
            Code::NotFound => io::ErrorKind::NotFound,
            Code::Exists => io::ErrorKind::AlreadyExists,
            Code::PermissionDenied | Code::Unauthenticated => io::ErrorKind::PermissionDenied,
            Code::InvalidArgument | Code::InvalidPath | Code::BadConfig => io::ErrorKind::InvalidInput,
            Code::Damaged => io::ErrorKind::InvalidData,
            Code::TimedOut => io::ErrorKind::TimedOut,
            Code::Unreachable | Code::Closed => io::ErrorKind::NotConnected,
            Code::Unsupported => io::ErrorKind::Unsupported,
            _ => io::ErrorKind::Other,
        };
        io::Error::new(kind, error)
    }
}
