//! What a payload sees of the file system: its own directories, a private /proc and /dev, nothing that is hidden, and everything
//! read-only that is not for tables.

use crate::sandbox::files::{DEVICES, Entry, FileRules, Look};
use crate::supervisor::in_words;
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};
use std::ffi::{CString, OsString};
use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

const MOUNT_ATTR_RDONLY: u64 = 1;
const MOUNT_ATTR_NODEV: u64 = 4;
/// A directory and a file that nobody may open, made in the payload's picture of what holds the work directory.
const NOTHING_DIR: &str = ".nothing";
const NOTHING_FILE: &str = ".nothing-file";

/// What the pictures are made of.
pub struct Plan<'a> {
    pub rules: &'a FileRules,
    pub scratch: &'a Path,
    /// Whether this process is in a pid namespace of its own.
    pub private_proc: bool,
    /// Of /dev/shm.
    pub shm_bytes: u64,
    pub run_as: Option<u32>,
}

pub fn err<T>(what: &str, path: &Path, result: rustix::io::Result<T>) -> Result<T, String> {
    result.map_err(|error| format!("cannot {what} {}: {}", path.display(), in_words(&io::Error::from(error))))
}

/// The file system as this process sees it.
pub const LOOK: Look<'static> = Look { list: &list, real: &|path| path.canonicalize().ok() };

fn list(path: &Path) -> Vec<Entry> {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let entry = |entry: std::fs::DirEntry| Entry {
        path: entry.path(),
        // An entry that has gone meanwhile counts as no link.
        is_link: entry.file_type().is_ok_and(|kind| kind.is_symlink()),
    };
    entries.map(entry).collect()
}

/// Puts this process into a mount namespace of its own and arranges it.
pub fn isolate(plan: &Plan<'_>) -> Result<(), String> {
    let root = Path::new("/");
    // SAFETY: single-threaded; the flags change neither memory nor descriptors.
    if unsafe { libc::unshare(libc::CLONE_NEWNS | libc::CLONE_NEWIPC) } != 0 {
        return Err(format!("cannot make a mount namespace: {}", in_words(&io::Error::last_os_error())));
    }
    // Later mounts of the machine appear here, too; ours do not appear there.
    err("separate the mounts of", root, mount(None, root, None, libc::MS_SLAVE | libc::MS_REC, None))?;
    // Copies of what stays writable, made while it is.
    let mut kept = Vec::new();
    for path in plan.rules.own.iter().chain(&plan.rules.lent) {
        kept.push((path.clone(), copy(path)?));
    }
    if plan.rules.private_tmp() {
        let tmp = plan.scratch.join("tmp");
        make_own_dir(&tmp, plan.run_as)?;
        kept.push((PathBuf::from("/tmp"), copy(&tmp)?));
    }
    let devices = copy_devices(&plan.rules.devices)?;
    // Each path is looked up once: mounts move no links, and what they cover is left out below.
    let known = RefCell::new(HashMap::new());
    let real = |path: &Path| -> Option<PathBuf> {
        known.borrow_mut().entry(path.to_owned()).or_insert_with(|| path.canonicalize().ok()).clone()
    };
    let look = Look { list: &list, real: &real };
    let writable = plan.rules.writable(look);
    for path in writable.iter().filter(|path| path.is_dir()).chain(&plan.rules.pinned(&writable, look)) {
        bind(path)?;
    }
    let programs = plan.rules.programs.iter().filter_map(|path| real(path));
    for path in programs.filter(|path| writable.iter().any(|top| path.starts_with(top))) {
        // A data directory that was named inside comes along as a mount of its own, and stays writable.
        bind(&path)?;
        set_read_only(&path)?;
    }
    close(&writable)?;
    let quiet = libc::MS_NOSUID | libc::MS_NODEV;
    private_devices(devices, plan.shm_bytes)?;
    if plan.private_proc {
        let (proc, flags) = (Path::new("/proc"), quiet | libc::MS_NOEXEC | libc::MS_RDONLY);
        err("mount", proc, mount(Some(Path::new("proc")), proc, Some("proc"), flags, None))?;
    }
    let covered = plan.rules.covered(look);
    if let Some(covered) = &covered {
        tmpfs(covered, quiet, "mode=0755,size=1m,nr_inodes=1k")?;
        kept.iter().filter(|(path, _)| path.starts_with(covered)).try_for_each(|(path, _)| make_way(path))?;
    }
    for (path, tree) in kept {
        err("mount", &path, move_mount(&tree, &path))?;
    }
    plan.rules.lent.iter().try_for_each(|path| set_read_only(path))?;
    if let Some(covered) = &covered {
        // Paths below it are out of sight already.
        let elsewhere =
            plan.rules.hidden.iter().filter_map(|path| real(path)).collect::<BTreeSet<_>>().into_iter();
        hide(covered, elsewhere.filter(|path| !path.starts_with(covered)))?;
        set_read_only(covered)?;
    }
    // The old one is still below the picture, and `..` would lead on from there.
    err("enter", plan.scratch, rustix::process::chdir(plan.scratch))
}

/// Makes directories that a payload of any user gets through.
fn make_way(path: &Path) -> Result<(), String> {
    let mask = rustix::process::umask(Mode::WGRP | Mode::WOTH);
    let made = std::fs::create_dir_all(path);
    rustix::process::umask(mask);
    made.map_err(|error| format!("cannot make {} in the picture: {}", path.display(), in_words(&error)))
}

/// Makes a mount point of its own of a place, with all that is mounted below.
fn bind(path: &Path) -> Result<(), String> {
    err("bind", path, mount(Some(path), path, None, libc::MS_BIND | libc::MS_REC, None))
}

pub fn copy_devices(granted: &BTreeSet<PathBuf>) -> Result<Vec<(PathBuf, OwnedFd)>, String> {
    let devices: BTreeSet<_> = DEVICES.iter().map(PathBuf::from).chain(granted.iter().cloned()).collect();
    let devices = devices.into_iter().filter(|path| path.exists());
    devices.map(|path| copy(&path).map(|tree| (path, tree))).collect()
}

/// A /dev with nothing in it but `devices` and what is the payload's own. Who is root may open every device by its number alone.
pub fn private_devices(devices: Vec<(PathBuf, OwnedFd)>, shm_bytes: u64) -> Result<(), String> {
    let (dev, shm, pts) = (Path::new("/dev"), Path::new("/dev/shm"), Path::new("/dev/pts"));
    let has_terminals = pts.is_dir();
    tmpfs(
        dev,
        libc::MS_NOSUID | libc::MS_NOEXEC,
        &format!("mode=0755,size=64k,nr_inodes={}", 64 + 4 * devices.len()),
    )?;
    for (path, tree) in devices {
        make_way(path.parent().unwrap_or(dev))?;
        let flags = OFlags::CREATE | OFlags::WRONLY | OFlags::CLOEXEC;
        drop(err("make", &path, rustix::fs::open(&path, flags, Mode::empty()))?);
        err("mount", &path, move_mount(&tree, &path))?;
    }
    let link = |to: &str, name: &str| {
        symlink(to, dev.join(name)).map_err(|error| format!("cannot link /dev/{name}: {}", in_words(&error)))
    };
    link("/proc/self/fd", "fd")?;
    for (number, name) in ["stdin", "stdout", "stderr"].iter().enumerate() {
        link(&format!("/proc/self/fd/{number}"), name)?;
    }
    err("make", shm, rustix::fs::mkdir(shm, Mode::RWXU))?;
    let quiet = libc::MS_NOSUID | libc::MS_NOEXEC;
    tmpfs(shm, quiet | libc::MS_NODEV, &format!("mode=1777,size={shm_bytes}"))?;
    if has_terminals {
        err("make", pts, rustix::fs::mkdir(pts, Mode::RWXU))?;
        let options = Some("newinstance,ptmxmode=0666,mode=0600");
        err("mount", pts, mount(Some(Path::new("devpts")), pts, Some("devpts"), quiet, options))?;
        link("pts/ptmx", "ptmx")?;
    }
    set_read_only(dev)
}

fn copy(path: &Path) -> Result<OwnedFd, String> {
    err("copy the mount of", path, open_tree(path))
}

// By the system's calls: that feature of rustix would have everything rebuilt that depends on it, DataFusion, too.

fn c_path(path: &Path) -> rustix::io::Result<CString> {
    CString::new(path.as_os_str().as_bytes()).map_err(|_| Errno::INVAL)
}

fn check(result: libc::c_long) -> rustix::io::Result<libc::c_long> {
    if result >= 0 {
        return Ok(result);
    }
    Err(Errno::from_io_error(&io::Error::last_os_error()).unwrap_or(Errno::IO))
}

pub fn mount(
    source: Option<&Path>,
    target: &Path,
    kind: Option<&str>,
    flags: libc::c_ulong,
    options: Option<&str>,
) -> rustix::io::Result<()> {
    let (source, target) = (source.map(c_path).transpose()?, c_path(target)?);
    let text = |text: Option<&str>| text.map(CString::new).transpose().map_err(|_| Errno::INVAL);
    let (kind, options) = (text(kind)?, text(options)?);
    let pointer = |text: &Option<CString>| text.as_ref().map_or(std::ptr::null(), |text| text.as_ptr());
    // SAFETY: each pointer is null or leads to a text that ends with a zero and outlives the call.
    let result = unsafe {
        libc::mount(pointer(&source), target.as_ptr(), pointer(&kind), flags, pointer(&options).cast())
    };
    check(result.into()).map(drop)
}

/// A copy of the mounts at and below `path`, attached nowhere.
fn open_tree(path: &Path) -> rustix::io::Result<OwnedFd> {
    let path = c_path(path)?;
    let flags = libc::OPEN_TREE_CLONE | libc::OPEN_TREE_CLOEXEC | libc::AT_RECURSIVE as libc::c_uint;
    // SAFETY: `path` ends with a zero and outlives the call.
    let fd = check(unsafe { libc::syscall(libc::SYS_open_tree, libc::AT_FDCWD, path.as_ptr(), flags) })?;
    let fd = i32::try_from(fd).map_err(|_| Errno::BADF)?;
    // SAFETY: it was made by the call above, and nobody else knows it.
    Ok(unsafe { OwnedFd::from_raw_fd(fd) })
}

fn move_mount(tree: &OwnedFd, to: &Path) -> rustix::io::Result<()> {
    const MOVE_MOUNT_F_EMPTY_PATH: libc::c_uint = 4;
    let to = c_path(to)?;
    // SAFETY: both texts end with a zero and outlive the call; the descriptor is open.
    let result = unsafe {
        libc::syscall(
            libc::SYS_move_mount,
            tree.as_raw_fd(),
            c"".as_ptr(),
            libc::AT_FDCWD,
            to.as_ptr(),
            MOVE_MOUNT_F_EMPTY_PATH,
        )
    };
    check(result).map(drop)
}

fn make_own_dir(path: &Path, owner: Option<u32>) -> Result<(), String> {
    match rustix::fs::mkdir(path, Mode::RWXU) {
        Err(rustix::io::Errno::EXIST) => Ok(()),
        result => err("make", path, result),
    }?;
    let owner = owner.map(|id| (rustix::process::Uid::from_raw(id), rustix::process::Gid::from_raw(id)));
    let (uid, gid) = owner.unzip();
    err("give away", path, rustix::fs::chown(path, uid, gid))
}

fn tmpfs(path: &Path, flags: libc::c_ulong, options: &str) -> Result<(), String> {
    let name = Some(Path::new("tmpfs"));
    err("mount over", path, mount(name, path, Some("tmpfs"), flags, Some(options)))
}

/// Of every mount: no devices, wherever somebody keeps some, and nothing to write but at or below one of `writable`.
fn close(writable: &[PathBuf]) -> Result<(), String> {
    for point in mount_points()? {
        let is_writable = writable.iter().any(|path| point.starts_with(path));
        match restrict(&point, MOUNT_ATTR_NODEV | if is_writable { 0 } else { MOUNT_ATTR_RDONLY }) {
            // Another mount covers it, or it is in a directory that this user cannot enter.
            Err(_) if std::fs::symlink_metadata(&point).is_err() => {}
            result => result?,
        }
    }
    Ok(())
}

pub fn mount_points() -> Result<Vec<PathBuf>, String> {
    let text = std::fs::read("/proc/self/mountinfo")
        .map_err(|error| format!("cannot list mounts: {}", in_words(&error)))?;
    Ok(String::from_utf8_lossy(&text)
        .lines()
        .filter_map(|line| line.split(' ').nth(4).map(unescape))
        .collect())
}

/// Octal escapes of blanks and backslashes.
fn unescape(text: &str) -> PathBuf {
    let (mut bytes, mut rest) = (Vec::new(), text.as_bytes());
    while let Some((&first, tail)) = rest.split_first() {
        let code = (first == b'\\').then(|| tail.get(..3)).flatten();
        let code = code.and_then(|digits| u8::from_str_radix(std::str::from_utf8(digits).ok()?, 8).ok());
        bytes.push(code.unwrap_or(first));
        rest = if code.is_some() { &tail[3..] } else { tail };
    }
    PathBuf::from(OsString::from_vec(bytes))
}

#[repr(C)]
struct MountAttr {
    attr_set: u64,
    attr_clr: u64,
    propagation: u64,
    userns_fd: u64,
}

fn set_read_only(path: &Path) -> Result<(), String> {
    restrict(path, MOUNT_ATTR_RDONLY)
}

/// Shows `source` at `target`, with all that is mounted below it, read-only and without devices.
pub fn bind_read_only(source: &Path, target: &Path) -> Result<(), String> {
    err("bind", source, mount(Some(source), target, None, libc::MS_BIND | libc::MS_REC, None))?;
    set_attributes(target, libc::AT_RECURSIVE, MOUNT_ATTR_RDONLY | MOUNT_ATTR_NODEV)
}

fn restrict(path: &Path, attributes: u64) -> Result<(), String> {
    set_attributes(path, 0, attributes)
}

fn set_attributes(path: &Path, flags: libc::c_int, attributes: u64) -> Result<(), String> {
    let name = CString::new(path.as_os_str().as_bytes()).map_err(|error| error.to_string())?;
    let attr = MountAttr { attr_set: attributes, attr_clr: 0, propagation: 0, userns_fd: 0 };
    // SAFETY: `name` ends with a zero and `attr` has the size that is given; both outlive the call.
    let result = unsafe {
        libc::syscall(
            libc::SYS_mount_setattr,
            libc::AT_FDCWD,
            name.as_ptr(),
            flags,
            &raw const attr,
            size_of::<MountAttr>(),
        )
    };
    if result == 0 {
        Ok(())
    } else {
        Err(format!(
            "cannot restrict the mount at {}: {}",
            path.display(),
            in_words(&io::Error::last_os_error())
        ))
    }
}

/// Covers what exists of `paths` with something that nobody may open.
fn hide(picture: &Path, paths: impl Iterator<Item = PathBuf>) -> Result<(), String> {
    let (dir, file) = (picture.join(NOTHING_DIR), picture.join(NOTHING_FILE));
    err("make", &dir, rustix::fs::mkdir(&dir, Mode::empty()))?;
    let flags = OFlags::CREATE | OFlags::WRONLY | OFlags::CLOEXEC;
    drop(err("make", &file, rustix::fs::open(&file, flags, Mode::empty()))?);
    for path in paths {
        // It may be in one that is hidden already.
        let Ok(metadata) = std::fs::symlink_metadata(&path) else { continue };
        let nothing = if metadata.is_dir() { &dir } else { &file };
        err("hide", &path, mount(Some(nothing), &path, None, libc::MS_BIND, None))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mount_points_are_read_as_the_kernel_writes_them() {
        assert_eq!(unescape("/a\\040b\\134c"), Path::new("/a b\\c"));
        assert_eq!(unescape("/plain"), Path::new("/plain"));
        assert_eq!(unescape("/x\\04"), Path::new("/x\\04"));
    }
}
