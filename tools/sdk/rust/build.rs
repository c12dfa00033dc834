//! Finds libvortex in VORTEX_LIB_DIR, or with pkg-config.
use std::{env, path::PathBuf, process::Command};

fn installed() -> Option<PathBuf> {
    let found = Command::new("pkg-config").args(["--variable=libdir", "vortex"]).output().ok()?;
    found.status.success().then(|| String::from_utf8_lossy(&found.stdout).trim().into())
}

fn main() {
    println!("cargo:rerun-if-env-changed=VORTEX_LIB_DIR");
    println!("cargo:rerun-if-env-changed=PKG_CONFIG_PATH");
    let folder =
        env::var_os("VORTEX_LIB_DIR").map(PathBuf::from).or_else(installed).unwrap_or_else(|| "/usr/lib".into());
    println!("cargo:rustc-link-search=native={}", folder.display());
    println!("cargo:rustc-link-lib=vortex");
    if folder.join("libvortex.so").exists() {
        return;
    }
    let archive = folder.join("libvortex.a");
    assert!(
        archive.exists(),
        "libvortex is not in {folder:?}: install VortexNetFS, or set VORTEX_LIB_DIR to an absolute path"
    );
    println!("cargo:rerun-if-changed={}", archive.display());
    for library in ["ssl", "crypto", "xxhash", "lz4", "stdc++"] {
        println!("cargo:rustc-link-lib={library}");
    }
}
