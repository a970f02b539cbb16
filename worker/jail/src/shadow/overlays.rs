//! The file system that a shadow run sees. Its root is the shadow's `disk`, and each real directory is an overlay mount in it.
//!
//! A user cannot overlay a directory that has mounts below it. Such a directory is *split*: it is a plain directory of the shadow, its
//! subdirectories are placed one by one, and its files are bound read-only.

use super::failed;
use super::upper::Placeholders;
use crate::supervisor::isolation::mounts::{self, err, mount};
use firesteel_shadow::ShadowDirectory;
use rustix::fs::{Mode, OFlags, XattrFlags};
use std::fs;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// They are no data, and are made anew.
const KERNEL_DIRECTORIES: [&str; 3] = ["/proc", "/sys", "/dev"];
const SHARED_MEMORY_BYTES: u64 = 1 << 30;

struct Builder<'a> {
    shadow: &'a ShadowDirectory,
    mount_points: Vec<PathBuf>,
    /// Where the new root is mounted until it becomes the root.
    root: PathBuf,
    work: PathBuf,
    overlay_count: usize,
    placeholders: Placeholders,
}

/// The place of an absolute path below another root.
pub fn below(root: &Path, path: &Path) -> PathBuf {
    root.join(path.strip_prefix("/").unwrap_or(path))
}

/// Builds it, and makes it the root of this mount namespace.
pub fn enter(shadow: &ShadowDirectory) -> Result<(), String> {
    let old_root = Path::new("/");
    err(
        "separate the mounts of",
        old_root,
        mount(None, old_root, None, libc::MS_PRIVATE | libc::MS_REC, None),
    )?;

    let mut builder = Builder {
        shadow,
        mount_points: mounts::mount_points()?,
        root: shadow.mounts().join("root"),
        work: shadow.mounts().join("work"),
        overlay_count: 0,
        placeholders: Placeholders::begin(shadow).map_err(failed("prepare the shadow's disk"))?,
    };
    builder.check_upper_layer()?;
    let root = builder.root.clone();
    err("bind", &root, mount(Some(&shadow.disk()), &root, None, libc::MS_BIND, None))?;
    builder.split(old_root)?;

    let [proc, sys, _] = KERNEL_DIRECTORIES.map(|path| below(&root, Path::new(path)));
    let flags = libc::MS_NOSUID | libc::MS_NODEV | libc::MS_NOEXEC | libc::MS_RDONLY;
    err("mount a new", Path::new("/proc"), mount(Some(Path::new("proc")), &proc, Some("proc"), flags, None))?;
    // It tells the limits of the control group.
    mounts::bind_read_only(Path::new("/sys"), &sys)?;
    // The engine writes to the shadow itself, and `submit` reads the driver's status there.
    let own = below(&root, shadow.root());
    err("bind", shadow.root(), mount(Some(shadow.root()), &own, None, libc::MS_BIND, None))?;

    let devices = mounts::copy_devices(&Default::default())?;
    err("enter", &root, rustix::process::chdir(&root))?;
    err("change the root to", &root, rustix::process::pivot_root(".", "."))?;
    // SAFETY: the text ends with a zero.
    if unsafe { libc::umount2(c".".as_ptr(), libc::MNT_DETACH) } != 0 {
        return Err(failed("leave the old root")(io::Error::last_os_error()));
    }
    mounts::private_devices(devices, SHARED_MEMORY_BYTES)
}

impl Builder<'_> {
    /// Where it cannot hold an upper layer, all directories would only become read-only.
    fn check_upper_layer(&mut self) -> Result<(), String> {
        let [lower, upper] = ["lower", "upper"].map(|name| self.work.join(name));
        let mut check = || -> io::Result<()> {
            [&self.root, &lower, &upper].into_iter().try_for_each(fs::create_dir_all)?;
            rustix::fs::setxattr(&upper, "user.firesteel", b"", XattrFlags::empty())?;
            self.overlay(&lower, &upper, &lower)
        };
        check().map_err(|error| {
            format!(
                "cannot mount an overlay in {}: {error}\nhint: it has to be on a local disk, such as ext4 or XFS; NFS and a container's \
                 own overlay cannot hold one",
                self.shadow.root().display()
            )
        })
    }

    fn split(&mut self, directory: &Path) -> Result<(), String> {
        let Ok(entries) = fs::read_dir(directory) else { return self.split_unlisted(directory) };
        for entry in entries.flatten() {
            let path = entry.path();
            let Ok(kind) = fs::symlink_metadata(&path).map(|metadata| metadata.file_type()) else { continue };
            let placed = match () {
                () if kind.is_dir() => self.place_directory(&path),
                () if kind.is_symlink() => self.placeholders.link(&path).map_err(failed("copy a link")),
                () if kind.is_file() => self.place_file(&path),
                // Sockets, pipes and devices lead out of the shadow.
                () => Ok(()),
            };
            // What has vanished meanwhile is left out.
            placed.or_else(|error| {
                if path.exists() { Err(format!("{error} ({})", path.display())) } else { Ok(()) }
            })?;
        }
        Ok(())
    }

    /// The user may pass through it, but not list it. Only the ways to the mounts below it are known.
    fn split_unlisted(&mut self, directory: &Path) -> Result<(), String> {
        let first_steps =
            self.mount_points.iter().filter_map(|point| point.strip_prefix(directory).ok()?.iter().next());
        let children = std::collections::BTreeSet::from_iter(first_steps.map(|step| directory.join(step)));
        children.iter().filter(|child| child.is_dir()).try_for_each(|child| self.place_directory(child))
    }

    fn place_directory(&mut self, path: &Path) -> Result<(), String> {
        if !self.placeholders.directory(path).map_err(failed("make a directory"))? {
            return Ok(());
        }
        if path == self.shadow.root() || KERNEL_DIRECTORIES.iter().any(|own| path == Path::new(own)) {
            return Ok(());
        }
        if self.mount_points.iter().any(|point| point != path && point.starts_with(path)) {
            return self.split(path);
        }

        let target = below(&self.root, path);
        // Some file systems cannot be a lower layer: FAT, and those that mount others on demand.
        self.overlay(path, &below(&self.shadow.disk(), path), &target)
            .or_else(|_| mounts::bind_read_only(path, &target))
    }

    fn place_file(&mut self, path: &Path) -> Result<(), String> {
        match self.placeholders.file(path).map_err(failed("make a file"))? {
            true => mounts::bind_read_only(path, &below(&self.root, path)),
            false => Ok(()),
        }
    }

    fn overlay(&mut self, lower: &Path, upper: &Path, target: &Path) -> io::Result<()> {
        self.overlay_count += 1;
        let work = self.work.join(self.overlay_count.to_string());
        fs::create_dir(&work)?;

        // By descriptors, because a path may have the options' separators.
        let open = |path: &Path| rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty());
        let layers: [OwnedFd; 3] = [open(lower)?, open(upper)?, open(&work)?];
        let [lower, upper, work_name] =
            layers.each_ref().map(|layer| format!("/proc/self/fd/{}", layer.as_raw_fd()));
        // `volatile`: each mount would sync the whole disk at its end. `index=off`: the real files may change between two runs.
        let options =
            format!("lowerdir={lower},upperdir={upper},workdir={work_name},userxattr,volatile,index=off");
        mount(
            Some(Path::new("shadow")),
            target,
            Some("overlay"),
            libc::MS_NODEV | libc::MS_NOSUID,
            Some(&options),
        )?;

        // The kernel closes these to everybody. After a kill, `rm -r` has to work.
        for closed in ["work", "work/incompat", "work/incompat/volatile"] {
            let _ = fs::set_permissions(work.join(closed), fs::Permissions::from_mode(0o700));
        }
        Ok(())
    }
}
