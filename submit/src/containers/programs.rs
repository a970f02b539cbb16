//! The programs of this installation as one archive in a store, from which YARN's nodes take them.

use super::own_master::sibling;
use crate::exit::{Exit, Failure};
use crate::run::Scratch;
use crate::store_files::StoreFiles;
use firesteel_managers::yarn::ProgramsArchive;
use sha2::{Digest, Sha256};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek};
use std::path::{Path, PathBuf};

const NAMES: [&str; 5] =
    ["firesteel-engine", "firesteel-master", "firesteel-supervisor", "firesteel-worker", "submit"];

/// Uploads it unless `directory` has it already. Its name is its hash, so each release is there once, and nodes keep it.
pub fn provide(
    store: &StoreFiles,
    directory: &str,
    uploading: impl FnOnce(&str),
) -> Result<ProgramsArchive, Failure> {
    if !cfg!(target_os = "linux") {
        return Err(Failure::usage(
            "YARN's containers get the programs of this machine, which has to run Linux for that",
        ));
    }
    let programs = NAMES.into_iter().map(sibling).collect::<Result<Vec<_>, _>>()?;
    let failed =
        |error| Failure::new(Exit::ApplicationFailed, format!("cannot pack Firesteel's programs: {error}"));
    let url = format!(
        "{directory}/firesteel-{}-{}.tar",
        env!("CARGO_PKG_VERSION"),
        hash(&programs).map_err(failed)?
    );

    let mut found = store.find(&url)?;
    if found.is_none() {
        uploading(&url);
        let scratch = Scratch::create().map_err(failed)?;
        let archive = scratch.path().join("programs.tar");
        pack(&programs, &archive).map_err(failed)?;
        found = store.copy_if_absent(&archive.display().to_string(), &url)?;
    }
    let file =
        found.ok_or_else(|| Failure::new(Exit::ApplicationFailed, format!("somebody has deleted {url}")))?;
    Ok(ProgramsArchive { url, bytes: file.bytes, modified_ms: file.modified_ms })
}

/// Each submission reads all of them for this. SHA-256 of their content would take a second on some processors.
fn hash(programs: &[PathBuf]) -> io::Result<String> {
    let mut hash = Sha256::new();
    for program in programs {
        let mut file = BufReader::with_capacity(1 << 20, File::open(program)?);
        let mut checksum = crc32fast::Hasher::new();
        while let chunk @ [_, ..] = file.fill_buf()? {
            checksum.update(chunk);
            let length = chunk.len();
            file.consume(length);
        }
        hash.update(file.stream_position()?.to_le_bytes());
        hash.update(checksum.finalize().to_le_bytes());
    }
    Ok(firesteel_common::hex(&hash.finalize()[..12]))
}

/// Without compression, which would cost each node more time than the network saves.
fn pack(programs: &[PathBuf], archive: &Path) -> io::Result<()> {
    let mut builder = tar::Builder::new(io::BufWriter::new(File::create(archive)?));
    builder.mode(tar::HeaderMode::Deterministic);
    for (name, program) in NAMES.into_iter().zip(programs) {
        builder.append_path_with_name(program, name)?;
    }
    builder.into_inner()?.into_inner()?;
    Ok(())
}
