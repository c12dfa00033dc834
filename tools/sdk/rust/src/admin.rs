use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use crate::{ffi::*, sys::*, Client, Result};

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Quota {
    pub path: PathBuf,
    pub bytes_max: Option<u64>,
    pub files_max: Option<u64>,
    /// The usage is known if the key may read the directory.
    pub bytes: Option<u64>,
    pub files: Option<u64>,
}

/// In bytes, as `df` shows it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Space {
    pub total: u64,
    pub available: u64,
    /// What fits with the copies or the erasure code of the directory.
    pub available_for_files: u64,
}

/// The fields are those of `vortex nodes --json`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Node {
    pub id: String,
    pub name: String,
    pub address: String,
    pub machine: String,
    pub zone: String,
    pub health: String,
    pub state: String,
    pub maintenance: bool,
    pub capacity: u64,
    pub used: u64,
}

unsafe fn node_of(node: &vortex_node) -> Node {
    Node {
        id: string(node.id),
        name: string(node.name),
        address: string(node.address),
        machine: string(node.machine),
        zone: string(node.zone),
        health: string(node.health),
        state: string(node.state),
        maintenance: node.maintenance,
        capacity: node.capacity,
        used: node.used,
    }
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Status {
    pub cluster_id: String,
    /// What `vortex wait healthy` waits for.
    pub healthy: bool,
    pub problems: Vec<String>,
    pub nodes: Vec<Node>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct KeyOptions<'a> {
    /// Such as "rw:/photos"; none: all rights of the user.
    pub rules: &'a [&'a str],
    pub label: &'a str,
    pub user: &'a str,
    pub expires_after: Option<Duration>,
}

#[derive(Clone)]
#[non_exhaustive]
pub struct NewKey {
    /// Also the access key id for S3.
    pub id: String,
    /// For [`Client::connect`]. It cannot be shown again.
    pub key: String,
    pub s3_secret: String,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Key {
    pub id: String,
    pub label: String,
    pub user: String,
    pub rules: Vec<String>,
    pub created: SystemTime,
    pub expires: Option<SystemTime>,
}

/// Administration. Each call needs the same rights as the command for it.
impl Client {
    /// Replaces the quota of a directory; without limits it is removed.
    pub fn set_quota(&self, path: impl AsRef<Path>, bytes: Option<u64>, files: Option<u64>) -> Result<()> {
        let (bytes, files) = (bytes.unwrap_or(u64::MAX), files.unwrap_or(u64::MAX));
        unsafe { check(vortex_quota_set(self.raw(), c_path(path)?.as_ptr(), bytes, files)) }
    }

    /// The quotas that apply to a path, the nearest first.
    pub fn quotas(&self, path: impl AsRef<Path>) -> Result<Vec<Quota>> {
        let path = c_path(path)?;
        let limit = |max| (max != u64::MAX).then_some(max);
        unsafe {
            let all = object(|out| vortex_quota_list(self.raw(), path.as_ptr(), out))?;
            Ok(list(all.quotas, all.count, |quota| Quota {
                path: os_string(quota.path).into(),
                bytes_max: limit(quota.bytes_max),
                files_max: limit(quota.files_max),
                bytes: quota.has_usage.then_some(quota.bytes),
                files: quota.has_usage.then_some(quota.files),
            }))
        }
    }

    pub fn space(&self, path: impl AsRef<Path>) -> Result<Space> {
        let path = c_path(path)?;
        let space = unsafe { object(|out| vortex_get_space(self.raw(), path.as_ptr(), out)) }?;
        Ok(Space { total: space.total, available: space.available, available_for_files: space.available_for_files })
    }

    pub fn status(&self) -> Result<Status> {
        unsafe {
            let status = object(|out| vortex_get_status(self.raw(), out))?;
            Ok(Status {
                cluster_id: string(status.cluster_id),
                healthy: status.healthy,
                problems: strings(status.problems, status.problem_count),
                nodes: list(status.nodes, status.node_count, |node| node_of(node)),
            })
        }
    }

    /// Starts moving all data off the nodes with these ids, if the others can hold all copies.
    pub fn drain(&self, nodes: &[&str]) -> Result<()> {
        with_texts(nodes, |ids| unsafe { check(vortex_drain(self.raw(), ids, nodes.len(), false)) })
    }

    pub fn undrain(&self, nodes: &[&str]) -> Result<()> {
        with_texts(nodes, |ids| unsafe { check(vortex_undrain(self.raw(), ids, nodes.len())) })
    }

    /// Nodes in maintenance hand over their partitions, and their data is not copied elsewhere while they are off.
    pub fn set_maintenance(&self, nodes: &[&str], on: bool) -> Result<()> {
        with_texts(nodes, |ids| unsafe { check(vortex_set_maintenance(self.raw(), ids, nodes.len(), on, false)) })
    }

    pub fn create_key(&self, options: KeyOptions) -> Result<NewKey> {
        let (label, user) = (c_text(options.label)?, c_text(options.user)?);
        with_texts(options.rules, |rules| unsafe {
            let options = vortex_key_options {
                struct_size: std::mem::size_of::<vortex_key_options>(),
                rules,
                rule_count: options.rules.len(),
                label: label.as_ptr(),
                user: user.as_ptr(),
                expires_after_s: options.expires_after.map_or(0, |time| time.as_secs().max(1) as i64),
            };
            let made = object(|out| vortex_key_create(self.raw(), &options, out))?;
            Ok(NewKey { id: string(made.id), key: string(made.key), s3_secret: string(made.s3_secret) })
        })
    }

    pub fn keys(&self) -> Result<Vec<Key>> {
        unsafe {
            let all = object(|out| vortex_key_list(self.raw(), out))?;
            Ok(list(all.keys, all.count, |key| Key {
                id: string(key.id),
                label: string(key.label),
                user: string(key.user),
                rules: strings(key.rules, key.rule_count),
                created: time(key.created),
                expires: (key.expires != 0).then(|| time(key.expires)),
            }))
        }
    }

    pub fn revoke_key(&self, id: &str) -> Result<()> {
        unsafe { check(vortex_key_revoke(self.raw(), c_text(id)?.as_ptr())) }
    }
}
