//! What the conformance cases of all SDKs leave out. Needs a test cluster in VORTEX_ADDRESSES and VORTEX_ACCESS_KEY.
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::time::{Duration, UNIX_EPOCH};
use std::{env::var, ffi::OsStr, path::PathBuf};

use vortexnetfs::*;

fn connect(key: &str) -> Client {
    Client::connect(&var("VORTEX_ADDRESSES").unwrap(), key).unwrap()
}

/// A client, a new directory, and a path in it.
fn prepare(test: &str) -> (Client, PathBuf, PathBuf) {
    let client = connect(&var("VORTEX_ACCESS_KEY").unwrap());
    let directory = PathBuf::from(format!("/rust-{}/{test}", std::process::id()));
    client.create_dir_all(&directory).unwrap();
    (client, directory.clone(), directory.join("a"))
}

#[test]
fn a_file_reads_writes_seeks_and_locks() -> io::Result<()> {
    let (client, directory, path) = prepare("file");
    let mut file = client.session(&directory)?.create(&path)?;
    file.write_all(b"moonlight")?;
    assert_eq!(file.seek(SeekFrom::End(-5))?, 4);
    file.write_all(b"n")?;
    assert_eq!(file.seek(SeekFrom::Current(-6)).unwrap_err().kind(), io::ErrorKind::InvalidInput);
    let mut other = client.session(&directory)?.open_with(&path, OpenOptions { append: true, ..Default::default() })?;
    other.write_all(b"s")?;
    let mut rest = String::new();
    file.read_to_string(&mut rest)?;
    assert_eq!(rest, "ights");
    file.seek(SeekFrom::Start(u64::MAX))?;
    assert_eq!(file.read(&mut [0; 8])?, 0);
    assert!(file.write(b"x").is_err());

    file.lock(LockMode::Exclusive, 2..4)?;
    assert!(!other.try_lock(LockMode::Shared, ..=2)?);
    assert!(other.try_lock(LockMode::Shared, 4..)?);
    std::thread::spawn(|| file.close()).join().unwrap()?;
    assert_eq!(client.read(&path)?, b"moonnights");
    Ok(())
}

#[test]
fn streams_never_mix_two_contents() -> io::Result<()> {
    let (client, _, path) = prepare("streams");
    client.write(&path, "first")?;
    client.writer(&path)?.write_all(b"discarded")?;
    assert_eq!(client.read(&path)?, b"first");
    let mut reader = client.reader(&path)?;
    client.write_at(&path, 1, b"ro", None)?;
    reader.seek(SeekFrom::Start(2))?;
    let error = reader.read(&mut [0]).unwrap_err();
    assert_eq!(Error::within(&error).unwrap().code, Code::PreconditionFailed);
    assert_eq!(client.remove_file_if(&path, Some(0)).unwrap_err().code, Code::PreconditionFailed);
    Ok(())
}

#[test]
fn attributes_and_history_come_back() -> Result<()> {
    let (client, directory, path) = prepare("history");
    let version = client.write(&path, "")?;
    let modified = UNIX_EPOCH - Duration::from_millis(1500);
    client.set_attributes(&path, Attributes { modified: Some(modified), ..Default::default() }, Some(version))?;
    client.set_xattr(&path, "user.empty", b"")?;
    let snapshot = client.create_snapshot(&directory, "then")?;
    client.remove_file(&path)?;
    let then = client.metadata(snapshot.path.join("a"))?;
    assert_eq!((then.modified, then.mode, then.xattrs[OsStr::new("user.empty")].len()), (modified, 0o644, 0));
    client.remove_snapshot(&directory, &client.snapshots(&directory)?[0].name)?;
    assert_eq!(client.restore(&path, Some(client.trash(&directory)?[0].id))?.restored, 1);
    client.remove_file(&path)?;
    assert_eq!(client.empty_trash(&directory)?, 1);
    Ok(())
}

#[test]
fn keys_and_quotas_limit_a_client() -> Result<()> {
    let (client, directory, path) = prepare("admin");
    client.set_quota(&directory, Some(10), None)?;
    assert_eq!((client.quotas(&directory)?[0].files_max, client.space(&directory)?.total), (None, 10));
    assert!(client.write(&path, vec![1; 100_000]).unwrap_err().quota_exceeded);
    let made = client.create_key(KeyOptions { rules: &["r:/"], ..Default::default() })?;
    assert!(client.keys()?.iter().any(|key| key.id == made.id && key.rules == ["r:/"] && key.expires.is_none()));
    let node = &client.status()?.nodes[0];
    assert_eq!(connect(&made.key).drain(&[&node.id]).unwrap_err().code, Code::PermissionDenied);
    client.undrain(&[&node.id])?;
    client.revoke_key(&made.id)
}

#[test]
fn changes_follow_a_cursor() -> Result<()> {
    let (client, directory, path) = prepare("changes");
    let mut page = client.changes(&directory, None, Duration::ZERO)?;
    client.write(&path, "moon")?;
    client.rename(&path, directory.join("b"))?;
    let mut seen = Vec::new();
    loop {
        page = client.changes(&directory, Some(&page.cursor), Duration::ZERO)?;
        let of_files = page.changes.into_iter().filter(|change| change.file_type == FileType::File);
        seen.extend(of_files.map(|change| (change.kind, change.from)));
        if !page.more {
            break;
        }
    }
    assert_eq!(seen, [(ChangeKind::Created, None), (ChangeKind::Renamed, Some(path))]);
    Ok(())
}
