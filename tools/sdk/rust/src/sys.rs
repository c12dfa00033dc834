//! What this crate uses of vortex/vortex_c.h. tests/install/test_abi.py compares it with the headers.
#![allow(non_camel_case_types)]

use std::os::raw::{c_char, c_void};

pub const VORTEX_TYPE_REGULAR: u32 = 0;
pub const VORTEX_TYPE_DIRECTORY: u32 = 1;
pub const VORTEX_TYPE_SYMLINK: u32 = 2;
pub const VORTEX_SET_MODE: u32 = 1;
pub const VORTEX_SET_UID: u32 = 2;
pub const VORTEX_SET_GID: u32 = 4;
pub const VORTEX_SET_MODIFIED: u32 = 8;
pub const VORTEX_CHANGE_CREATED: u32 = 0;
pub const VORTEX_CHANGE_MODIFIED: u32 = 1;
pub const VORTEX_CHANGE_ATTRIBUTES: u32 = 2;
pub const VORTEX_CHANGE_REMOVED: u32 = 3;
pub const VORTEX_CHANGE_RENAMED: u32 = 4;
pub const VORTEX_OPEN_CREATE: u32 = 1;
pub const VORTEX_OPEN_IF_ABSENT: u32 = 2;
pub const VORTEX_OPEN_TRUNCATE: u32 = 4;

#[repr(C)]
pub struct vortex_client([u8; 0]);
#[repr(C)]
pub struct vortex_reader([u8; 0]);
#[repr(C)]
pub struct vortex_writer([u8; 0]);
#[repr(C)]
pub struct vortex_session([u8; 0]);
#[repr(C)]
pub struct vortex_file([u8; 0]);

#[repr(C)]
pub struct vortex_quota {
    pub path: *const c_char,
    pub bytes_max: u64,
    pub files_max: u64,
    pub has_usage: bool,
    pub bytes: u64,
    pub files: u64,
}

#[repr(C)]
pub struct vortex_quotas {
    pub quotas: *const *const vortex_quota,
    pub count: usize,
}

#[repr(C)]
pub struct vortex_space {
    pub total: u64,
    pub available: u64,
    pub available_for_files: u64,
    pub files_available: u64,
}

#[repr(C)]
pub struct vortex_node {
    pub id: *const c_char,
    pub name: *const c_char,
    pub address: *const c_char,
    pub machine: *const c_char,
    pub zone: *const c_char,
    pub health: *const c_char,
    pub state: *const c_char,
    pub maintenance: bool,
    pub capacity: u64,
    pub used: u64,
}

#[repr(C)]
pub struct vortex_status {
    pub cluster_id: *const c_char,
    pub healthy: bool,
    pub problems: *const *const c_char,
    pub problem_count: usize,
    pub nodes: *const *const vortex_node,
    pub node_count: usize,
    pub tolerates_disks: u32,
    pub tolerates_machines: u32,
    pub tolerates_zones: u32,
    pub partitions: u64,
    pub partitions_without_leader: u64,
    pub chunks: u64,
    pub chunks_underreplicated: u64,
    pub chunks_misplaced: u64,
    pub bytes_stored: u64,
    pub bytes_capacity: u64,
}

#[repr(C)]
pub struct vortex_key_options {
    pub struct_size: usize,
    pub rules: *const *const c_char,
    pub rule_count: usize,
    pub label: *const c_char,
    pub user: *const c_char,
    pub expires_after_s: i64,
}

#[repr(C)]
pub struct vortex_new_key {
    pub id: *const c_char,
    pub key: *const c_char,
    pub s3_secret: *const c_char,
}

#[repr(C)]
pub struct vortex_key {
    pub id: *const c_char,
    pub label: *const c_char,
    pub user: *const c_char,
    pub rules: *const *const c_char,
    pub rule_count: usize,
    pub created: i64,
    pub expires: i64,
}

#[repr(C)]
pub struct vortex_keys {
    pub keys: *const *const vortex_key,
    pub count: usize,
}

#[repr(C)]
pub struct vortex_connect_options {
    pub struct_size: usize,
    pub addresses: *const c_char,
    pub key_file: *const c_char,
    pub key: *const c_char,
    pub timeout_ms: u32,
    pub plain: u32,
}

#[repr(C)]
pub struct vortex_store_options {
    pub struct_size: usize,
    pub if_version: u64,
    pub if_absent: u32,
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
    pub modified: i64,
}

#[repr(C)]
pub struct vortex_xattr {
    pub name: *const c_char,
    pub value: *const c_void,
    pub size: usize,
}

#[repr(C)]
pub struct vortex_info {
    pub file_type: u32,
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
    pub links: u32,
    pub size: u64,
    pub version: u64,
    pub modified: i64,
    pub etag: *const c_char,
    pub target: *const c_char,
    pub device: u64,
    pub xattrs: *const *const vortex_xattr,
    pub xattr_count: usize,
}

#[repr(C)]
pub struct vortex_attributes {
    pub struct_size: usize,
    pub set: u32,
    pub mode: u32,
    pub uid: u32,
    pub gid: u32,
    pub modified: i64,
}

#[repr(C)]
pub struct vortex_entry {
    pub name: *const c_char,
    pub info: *const vortex_info,
}

#[repr(C)]
pub struct vortex_listing {
    pub entries: *const *const vortex_entry,
    pub count: usize,
    pub more: bool,
}

#[repr(C)]
pub struct vortex_change {
    pub kind: u32,
    pub file_type: u32,
    pub path: *const c_char,
    pub from: *const c_char,
    pub present_path: *const c_char,
    pub present_from: *const c_char,
    pub size: u64,
    pub version: u64,
    pub time: i64,
}

#[repr(C)]
pub struct vortex_changes {
    pub changes: *const *const vortex_change,
    pub count: usize,
    pub cursor: *const c_char,
    pub more: bool,
}

#[repr(C)]
pub struct vortex_snapshot {
    pub name: *const c_char,
    pub path: *const c_char,
    pub created: i64,
    pub unconfirmed: bool,
}

#[repr(C)]
pub struct vortex_snapshots {
    pub snapshots: *const *const vortex_snapshot,
    pub count: usize,
}

#[repr(C)]
pub struct vortex_trash_item {
    pub path: *const c_char,
    pub file_type: u32,
    pub size: u64,
    pub removed: i64,
    pub expires: i64,
    pub id: u64,
}

#[repr(C)]
pub struct vortex_trash {
    pub items: *const *const vortex_trash_item,
    pub count: usize,
}

#[repr(C)]
pub struct vortex_restored {
    pub restored: u64,
    pub skipped: u64,
}

#[repr(C)]
pub struct vortex_error {
    pub code: u32,
    pub retry_may_help: bool,
    pub quota_exceeded: bool,
    pub name: *const c_char,
    pub message: *const c_char,
}

extern "C" {
    pub fn vortex_quota_set(
        client: *mut vortex_client,
        path: *const c_char,
        bytes_max: u64,
        files_max: u64,
    ) -> *mut vortex_error;
    pub fn vortex_quota_list(
        client: *mut vortex_client,
        path: *const c_char,
        quotas: *mut *mut vortex_quotas,
    ) -> *mut vortex_error;
    pub fn vortex_get_space(
        client: *mut vortex_client,
        path: *const c_char,
        space: *mut *mut vortex_space,
    ) -> *mut vortex_error;
    pub fn vortex_get_status(client: *mut vortex_client, status: *mut *mut vortex_status) -> *mut vortex_error;
    pub fn vortex_drain(
        client: *mut vortex_client,
        nodes: *const *const c_char,
        count: usize,
        force: bool,
    ) -> *mut vortex_error;
    pub fn vortex_undrain(client: *mut vortex_client, nodes: *const *const c_char, count: usize) -> *mut vortex_error;
    pub fn vortex_set_maintenance(
        client: *mut vortex_client,
        nodes: *const *const c_char,
        count: usize,
        maintenance: bool,
        force: bool,
    ) -> *mut vortex_error;
    pub fn vortex_key_create(
        client: *mut vortex_client,
        options: *const vortex_key_options,
        key: *mut *mut vortex_new_key,
    ) -> *mut vortex_error;
    pub fn vortex_key_list(client: *mut vortex_client, keys: *mut *mut vortex_keys) -> *mut vortex_error;
    pub fn vortex_key_revoke(client: *mut vortex_client, id: *const c_char) -> *mut vortex_error;
    pub fn vortex_connect(options: *const vortex_connect_options, client: *mut *mut vortex_client)
        -> *mut vortex_error;
    pub fn vortex_store(
        client: *mut vortex_client,
        path: *const c_char,
        data: *const c_void,
        size: usize,
        options: *const vortex_store_options,
        version: *mut u64,
    ) -> *mut vortex_error;
    pub fn vortex_write_at(
        client: *mut vortex_client,
        path: *const c_char,
        offset: u64,
        data: *const c_void,
        size: usize,
        if_version: u64,
        version: *mut u64,
    ) -> *mut vortex_error;
    pub fn vortex_append(
        client: *mut vortex_client,
        path: *const c_char,
        data: *const c_void,
        size: usize,
        if_version: u64,
        version: *mut u64,
    ) -> *mut vortex_error;
    pub fn vortex_resize(
        client: *mut vortex_client,
        path: *const c_char,
        size: u64,
        if_version: u64,
        version: *mut u64,
    ) -> *mut vortex_error;
    pub fn vortex_copy(
        client: *mut vortex_client,
        path: *const c_char,
        to: *const c_char,
        version: *mut u64,
    ) -> *mut vortex_error;
    pub fn vortex_stat(
        client: *mut vortex_client,
        path: *const c_char,
        follow: bool,
        info: *mut *mut vortex_info,
    ) -> *mut vortex_error;
    pub fn vortex_set_attributes(
        client: *mut vortex_client,
        path: *const c_char,
        attributes: *const vortex_attributes,
        if_version: u64,
    ) -> *mut vortex_error;
    pub fn vortex_set_xattr(
        client: *mut vortex_client,
        path: *const c_char,
        name: *const c_char,
        data: *const c_void,
        size: usize,
        if_version: u64,
    ) -> *mut vortex_error;
    pub fn vortex_remove_xattr(
        client: *mut vortex_client,
        path: *const c_char,
        name: *const c_char,
        if_version: u64,
    ) -> *mut vortex_error;
    pub fn vortex_list(
        client: *mut vortex_client,
        path: *const c_char,
        after: *const c_char,
        max: u32,
        listing: *mut *mut vortex_listing,
    ) -> *mut vortex_error;
    pub fn vortex_make_directory(client: *mut vortex_client, path: *const c_char, parents: bool) -> *mut vortex_error;
    pub fn vortex_make_symlink(
        client: *mut vortex_client,
        target: *const c_char,
        path: *const c_char,
    ) -> *mut vortex_error;
    pub fn vortex_link(client: *mut vortex_client, path: *const c_char, to: *const c_char) -> *mut vortex_error;
    pub fn vortex_rename(
        client: *mut vortex_client,
        path: *const c_char,
        to: *const c_char,
        no_replace: bool,
        if_version: u64,
    ) -> *mut vortex_error;
    pub fn vortex_exchange(client: *mut vortex_client, path: *const c_char, to: *const c_char) -> *mut vortex_error;
    pub fn vortex_remove(client: *mut vortex_client, path: *const c_char, if_version: u64) -> *mut vortex_error;
    pub fn vortex_remove_directory(client: *mut vortex_client, path: *const c_char) -> *mut vortex_error;
    pub fn vortex_remove_tree(client: *mut vortex_client, path: *const c_char, removed: *mut u64) -> *mut vortex_error;
    pub fn vortex_changes_read(
        client: *mut vortex_client,
        path: *const c_char,
        cursor: *const c_char,
        wait_ms: u32,
        changes: *mut *mut vortex_changes,
    ) -> *mut vortex_error;
    pub fn vortex_snapshot_create(
        client: *mut vortex_client,
        path: *const c_char,
        name: *const c_char,
        snapshot: *mut *mut vortex_snapshot,
    ) -> *mut vortex_error;
    pub fn vortex_snapshot_list(
        client: *mut vortex_client,
        path: *const c_char,
        snapshots: *mut *mut vortex_snapshots,
    ) -> *mut vortex_error;
    pub fn vortex_snapshot_remove(
        client: *mut vortex_client,
        path: *const c_char,
        name: *const c_char,
    ) -> *mut vortex_error;
    pub fn vortex_trash_list(
        client: *mut vortex_client,
        path: *const c_char,
        trash: *mut *mut vortex_trash,
    ) -> *mut vortex_error;
    pub fn vortex_trash_restore(
        client: *mut vortex_client,
        path: *const c_char,
        id: u64,
        to: *const c_char,
        restored: *mut *mut vortex_restored,
    ) -> *mut vortex_error;
    pub fn vortex_trash_empty(client: *mut vortex_client, path: *const c_char, deleted: *mut u64) -> *mut vortex_error;
    pub fn vortex_free(object: *mut c_void);
    pub fn vortex_reader_open(
        client: *mut vortex_client,
        path: *const c_char,
        offset: u64,
        length: u64,
        reader: *mut *mut vortex_reader,
    ) -> *mut vortex_error;
    pub fn vortex_reader_info(reader: *mut vortex_reader, info: *mut *mut vortex_info) -> *mut vortex_error;
    pub fn vortex_reader_read(
        reader: *mut vortex_reader,
        buffer: *mut c_void,
        size: usize,
        count: *mut usize,
    ) -> *mut vortex_error;
    pub fn vortex_writer_open(
        client: *mut vortex_client,
        path: *const c_char,
        options: *const vortex_store_options,
        writer: *mut *mut vortex_writer,
    ) -> *mut vortex_error;
    pub fn vortex_writer_write(writer: *mut vortex_writer, data: *const c_void, size: usize) -> *mut vortex_error;
    pub fn vortex_writer_commit(writer: *mut vortex_writer, version: *mut u64) -> *mut vortex_error;
    pub fn vortex_session_open(
        client: *mut vortex_client,
        directory: *const c_char,
        name: *const c_char,
        session: *mut *mut vortex_session,
    ) -> *mut vortex_error;
    pub fn vortex_file_open(
        session: *mut vortex_session,
        path: *const c_char,
        flags: u32,
        mode: u32,
        file: *mut *mut vortex_file,
    ) -> *mut vortex_error;
    pub fn vortex_file_stat(file: *mut vortex_file, info: *mut *mut vortex_info) -> *mut vortex_error;
    pub fn vortex_file_read_at(
        file: *mut vortex_file,
        offset: u64,
        buffer: *mut c_void,
        size: usize,
        count: *mut usize,
    ) -> *mut vortex_error;
    pub fn vortex_file_write_at(
        file: *mut vortex_file,
        offset: u64,
        data: *const c_void,
        size: usize,
    ) -> *mut vortex_error;
    pub fn vortex_file_append(file: *mut vortex_file, data: *const c_void, size: usize) -> *mut vortex_error;
    pub fn vortex_file_resize(file: *mut vortex_file, size: u64) -> *mut vortex_error;
    pub fn vortex_file_sync(file: *mut vortex_file) -> *mut vortex_error;
    pub fn vortex_file_close(file: *mut vortex_file) -> *mut vortex_error;
    pub fn vortex_file_lock(file: *mut vortex_file, exclusive: bool, offset: u64, length: u64) -> *mut vortex_error;
    pub fn vortex_file_try_lock(
        file: *mut vortex_file,
        exclusive: bool,
        offset: u64,
        length: u64,
        locked: *mut bool,
    ) -> *mut vortex_error;
    pub fn vortex_file_unlock(file: *mut vortex_file, offset: u64, length: u64) -> *mut vortex_error;
}
