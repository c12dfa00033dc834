//! The conventions of the C API. The unsafe functions require pointers that it has returned.
use std::ffi::{CStr, CString, OsStr, OsString};
use std::os::{raw::c_char, unix::ffi::OsStrExt};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{path::Path, ptr};

use crate::{sys, Code, Error, Result};

/// An error, result or handle. Handles keep their parents alive, so they need no lifetimes.
pub struct Owned<T> {
    pub raw: *mut T,
}

// SAFETY: nothing of the C API is bound to a thread, and these two may be used by several at once.
unsafe impl<T> Send for Owned<T> {}
unsafe impl Sync for Owned<sys::vortex_client> {}
unsafe impl Sync for Owned<sys::vortex_session> {}

impl<T> std::ops::Deref for Owned<T> {
    type Target = T;
    fn deref(&self) -> &T {
        unsafe { &*self.raw }
    }
}

impl<T> Drop for Owned<T> {
    fn drop(&mut self) {
        unsafe { sys::vortex_free(self.raw.cast()) }
    }
}

pub unsafe fn check(error: *mut sys::vortex_error) -> Result<()> {
    if error.is_null() {
        return Ok(());
    }
    Err(Error::from_c(&Owned { raw: error }))
}

/// The result of a function that returns a number.
pub unsafe fn value<T: Default>(call: impl FnOnce(*mut T) -> *mut sys::vortex_error) -> Result<T> {
    let mut out = T::default();
    check(call(&mut out)).map(|()| out)
}

/// The result of a function that allocates it.
pub unsafe fn object<T>(call: impl FnOnce(*mut *mut T) -> *mut sys::vortex_error) -> Result<Owned<T>> {
    let mut out = ptr::null_mut();
    check(call(&mut out)).map(|()| Owned { raw: out })
}

/// An empty array may be null.
pub unsafe fn array<'a, T>(first: *const T, count: usize) -> &'a [T] {
    if count == 0 {
        return &[];
    }
    std::slice::from_raw_parts(first, count)
}

pub unsafe fn list<T, U>(first: *const *const T, count: usize, convert: impl Fn(&T) -> U) -> Vec<U> {
    array(first, count).iter().map(|&item| convert(&*item)).collect()
}

pub unsafe fn os_string(text: *const c_char) -> OsString {
    OsStr::from_bytes(CStr::from_ptr(text).to_bytes()).into()
}

pub unsafe fn string(text: *const c_char) -> String {
    CStr::from_ptr(text).to_string_lossy().into()
}

pub unsafe fn strings(first: *const *const c_char, count: usize) -> Vec<String> {
    array(first, count).iter().map(|&text| string(text)).collect()
}

pub fn c_text(text: impl AsRef<OsStr>) -> Result<CString> {
    CString::new(text.as_ref().as_bytes()).map_err(|_| Error::invalid_argument("a text contains a zero byte"))
}

pub fn c_path(path: impl AsRef<Path>) -> Result<CString> {
    c_text(path.as_ref()).map_err(|_| Error::new(Code::InvalidPath, "invalid_path", "a path contains a zero byte"))
}

/// Calls `call` with an array of the texts.
pub fn with_texts<T>(texts: &[&str], call: impl FnOnce(*const *const c_char) -> Result<T>) -> Result<T> {
    let texts = texts.iter().map(c_text).collect::<Result<Vec<_>>>()?;
    let pointers: Vec<_> = texts.iter().map(|text| text.as_ptr()).collect();
    call(pointers.as_ptr())
}

pub fn time(nanoseconds: i64) -> SystemTime {
    let distance = Duration::from_nanos(nanoseconds.unsigned_abs());
    if nanoseconds < 0 {
        UNIX_EPOCH - distance
    } else {
        UNIX_EPOCH + distance
    }
}

pub fn c_time(time: SystemTime) -> i64 {
    let nanoseconds = |distance: Duration| i64::try_from(distance.as_nanos()).unwrap_or(i64::MAX);
    time.duration_since(UNIX_EPOCH).map_or_else(|before| -nanoseconds(before.duration()), nanoseconds)
}
