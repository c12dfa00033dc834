#![doc = include_str!("../README.md")]

mod admin;
mod changes;
mod client;
mod error;
mod ffi;
mod file;
mod history;
mod metadata;
mod streams;
mod sys;

pub use admin::{Key, KeyOptions, NewKey, Node, Quota, Space, Status};
pub use changes::{Change, ChangeKind, ChangePage};
pub use client::{Attributes, Client, Condition, ConnectOptions, ReadDir, StoreOptions};
pub use error::{Code, Error, Result};
pub use file::{File, LockMode, OpenOptions, Session};
pub use history::{Restored, Snapshot, TrashItem};
pub use metadata::{DirEntry, FileType, Metadata, Version};
pub use streams::{Reader, Writer};
