//! Unpacks what `--archives` names, and packs it again for executors: tar, tar.gz, zip. An archive may be hostile.

use flate2::bufread::MultiGzDecoder;
use std::fs::{self, File, Permissions};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};

/// Each entry counts as so many bytes, too: millions of empty files fill a disk as well.
const ENTRY_BYTES: u64 = 4096;
const LINK_BYTES_MAX: u64 = 4096;

/// Unpacks into a new directory that everybody may read. Nothing is written outside of it, and no more than `bytes_max`.
///
/// # Errors
/// A part may have been written then.
pub fn unpack(archive: &Path, directory: &Path, bytes_max: u64) -> io::Result<()> {
    let mut file = BufReader::new(File::open(archive)?);
    make_directory(directory)?;
    let mut target = Target { directory, bytes_max, bytes: 0 };
    match file.fill_buf()? {
        [b'P', b'K', 3 | 5, ..] => from_zip(file, &mut target),
        [0x1f, 0x8b, ..] => from_tar(MultiGzDecoder::new(file), &mut target),
        head if head.get(257..262) == Some(b"ustar") => from_tar(file, &mut target),
        _ => Err(io::Error::other("it is no .tar, .tar.gz or .zip")),
    }
}

/// Writes a tar of what the directory holds, `without` these of its entries. Links stay links.
pub fn pack(directory: &Path, without: &[&str], out: impl Write) -> io::Result<()> {
    let mut archive = tar::Builder::new(out);
    archive.follow_symlinks(false);
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        match (entry.file_name(), entry.file_type()?.is_dir()) {
            (name, _) if without.iter().any(|left| name == *left) => {}
            (name, true) => archive.append_dir_all(name, entry.path())?,
            (name, false) => archive.append_path_with_name(entry.path(), name)?,
        }
    }
    archive.finish()
}

fn from_tar(bytes: impl Read, target: &mut Target<'_>) -> io::Result<()> {
    // The reader keeps long names in memory, whatever their length. So headers have a limit, which contents do not count for.
    const HEADER_BYTES_MAX: u64 = 1 << 20;
    let allowed = std::cell::Cell::new(HEADER_BYTES_MAX);
    for entry in tar::Archive::new(Rationed { bytes, allowed: &allowed }).entries()? {
        let mut entry = entry?;
        let (name, link) = (entry.path()?.into_owned(), entry.link_name()?.unwrap_or_default().into_owned());
        let kind = entry.header().entry_type();
        if kind.is_dir() {
            target.place(&name.join("-"))?;
        } else if kind.is_symlink() {
            symlink(link, target.place(&name)?)?;
        } else if kind.is_hard_link() {
            fs::hard_link(target.place(&link)?, target.place(&name)?)?;
        } else if kind.is_file() || kind.is_gnu_sparse() {
            allowed.set(u64::MAX);
            target.file(&name, entry.header().mode()?, &mut entry)?;
        } else {
            target.count(ENTRY_BYTES)?;
        }
        allowed.set(HEADER_BYTES_MAX);
    }
    Ok(())
}

struct Rationed<'a, R> {
    bytes: R,
    allowed: &'a std::cell::Cell<u64>,
}

impl<R: Read> Read for Rationed<'_, R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.bytes.read(into)?;
        let left = self.allowed.get().checked_sub(read as u64);
        self.allowed.set(left.ok_or_else(|| io::Error::other("the header of an entry is too long"))?);
        Ok(read)
    }
}

fn from_zip(file: BufReader<File>, target: &mut Target<'_>) -> io::Result<()> {
    let mut archive = zip::ZipArchive::new(file)?;
    for at in 0..archive.len() {
        let mut entry = archive.by_index(at)?;
        let name = PathBuf::from(String::from_utf8_lossy(entry.name_raw()).into_owned());
        if entry.is_dir() {
            target.place(&name.join("-"))?;
        } else if entry.is_symlink() {
            symlink(io::read_to_string(entry.take(LINK_BYTES_MAX))?, target.place(&name)?)?;
        } else {
            target.file(&name, entry.unix_mode().unwrap_or(0), &mut entry)?;
        }
    }
    Ok(())
}

struct Target<'a> {
    directory: &'a Path,
    bytes_max: u64,
    bytes: u64,
}

impl Target<'_> {
    fn count(&mut self, bytes: u64) -> io::Result<()> {
        self.bytes = self.bytes.saturating_add(bytes);
        match self.bytes > self.bytes_max {
            true => Err(io::Error::other(format!(
                "it holds more than the {} MiB that there is room for",
                self.bytes_max >> 20
            ))),
            false => Ok(()),
        }
    }

    /// Where an entry goes. Makes the directories above it; none of them may be a link.
    fn place(&mut self, name: &Path) -> io::Result<PathBuf> {
        let outside = || io::Error::other(format!("its entry {name:?} leads out of it"));
        let mut path = self.directory.to_owned();
        for part in name.components().filter(|part| *part != Component::CurDir) {
            let Component::Normal(part) = part else { return Err(outside()) };
            match path.symlink_metadata() {
                Ok(found) if found.is_dir() => {}
                Ok(_) => return Err(outside()),
                Err(_) => self.count(ENTRY_BYTES).and_then(|()| make_directory(&path))?,
            }
            path.push(part);
        }
        self.count(ENTRY_BYTES).map(|()| path)
    }

    fn file(&mut self, name: &Path, mode: u32, content: &mut dyn Read) -> io::Result<()> {
        let path = self.place(name)?;
        // A later entry replaces an earlier one, and is never written through it.
        let _ = fs::remove_file(&path);
        let mut file = File::create_new(path)?;
        file.set_permissions(Permissions::from_mode(if mode & 0o100 == 0 { 0o644 } else { 0o755 }))?;
        let room = self.bytes_max - self.bytes;
        self.count(io::copy(&mut content.take(room.saturating_add(1)), &mut file)?)
    }
}

fn make_directory(path: &Path) -> io::Result<()> {
    fs::create_dir(path)?;
    fs::set_permissions(path, Permissions::from_mode(0o755))
}
