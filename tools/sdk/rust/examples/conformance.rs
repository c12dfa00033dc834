//! Executes the commands of the conformance test of all SDKs (tests/foreign/sdks.py), one in each line.
use std::io::{self, BufRead, Read, Seek, SeekFrom};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::{env, ffi::OsString, fs};

use vortexnetfs::{Client, Error, File, LockMode, StoreOptions};

fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn from_hex(word: &str) -> Vec<u8> {
    (0..word.len()).step_by(2).map(|at| u8::from_str_radix(&word[at..at + 2], 16).unwrap()).collect()
}

fn execute(client: &Client, locked: &mut Option<File>, words: &[&str]) -> io::Result<String> {
    let path = |at: usize| OsString::from_vec(from_hex(words[at]));
    let number = |at: usize| words[at].parse::<u64>().unwrap();
    let mut answer = vec!["ok".to_string()];
    match words {
        ["store", _, _, condition] => {
            let (if_absent, if_version) = (*condition == "absent", condition.parse().ok());
            let mut writer =
                client.writer_with(path(1), StoreOptions { if_absent, if_version, ..Default::default() })?;
            io::copy(&mut fs::File::open(path(2))?, &mut writer)?;
            answer.push(writer.commit()?.to_string());
        }
        ["fetch", ..] => _ = io::copy(&mut client.reader(path(1))?, &mut fs::File::create(path(2))?)?,
        ["read", ..] => {
            let (mut reader, mut bytes) = (client.reader(path(1))?, Vec::new());
            reader.seek(SeekFrom::Start(number(2)))?;
            reader.take(number(3)).read_to_end(&mut bytes)?;
            answer.push(to_hex(&bytes));
        }
        ["append", _, text] => _ = client.append(path(1), &from_hex(text), None)?,
        ["write", _, _, text] => _ = client.write_at(path(1), number(2), &from_hex(text), None)?,
        ["resize", ..] => _ = client.set_len(path(1), number(2), None)?,
        ["stat", _] => {
            let file = client.metadata(path(1))?;
            let kind = if file.is_dir() { "directory" } else { "file" };
            answer.push(format!("{kind} {} {}", file.size, file.version));
        }
        ["list", _] => {
            for entry in client.read_dir(path(1))? {
                answer.push(to_hex(entry?.name.as_bytes()));
            }
        }
        ["mkdir", _] => client.create_dir(path(1))?,
        ["rename", .., "replace"] => client.rename(path(1), path(2))?,
        ["rename", .., "no_replace"] => client.rename_no_replace(path(1), path(2))?,
        ["rename", .., "exchange"] => client.exchange(path(1), path(2))?,
        ["copy", ..] => _ = client.copy(path(1), path(2))?,
        ["remove", _] => client.remove_file(path(1))?,
        ["rmdir", _] => client.remove_dir(path(1))?,
        ["rmtree", _] => _ = client.remove_dir_all(path(1))?,
        ["snapshot", ..] => _ = client.create_snapshot(path(1), &path(2).to_string_lossy())?,
        ["trylock", _] => {
            let file = client.session("/")?.open(path(1))?;
            if !file.try_lock(LockMode::Exclusive, ..)? {
                return Ok("error in_use".into());
            }
            *locked = Some(file);
        }
        ["unlock"] => locked.take().unwrap().unlock(..)?,
        _ => panic!("unknown command {words:?}"),
    }
    Ok(answer.join(" "))
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::connect(&env::var("VORTEX_ADDRESSES")?, &env::var("VORTEX_ACCESS_KEY")?);
    let mut locked = None;
    for line in io::stdin().lock().lines() {
        let line = line?;
        let words: Vec<_> = line.split(' ').collect();
        match client.clone().map_err(io::Error::from).and_then(|client| execute(&client, &mut locked, &words)) {
            Ok(answer) => println!("{}", answer.trim_end()),
            Err(error) => println!("error {}", Error::within(&error).ok_or_else(|| error.to_string())?.name),
        }
    }
    Ok(())
}
