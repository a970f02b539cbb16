//! Where each part of a shadow lies.

use crate::manifest::Event;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// The content of the file [`FORMAT_FILE`].
pub const FORMAT: &str = "1";
const FORMAT_FILE: &str = "firesteel-shadow";
const MANIFEST: &str = "manifest.jsonl";
const STORE_FILE: &str = "store-url";
/// It holds production rows.
const PRIVATE: u32 = 0o700;

#[derive(Debug, thiserror::Error)]
pub enum ShadowError {
    #[error("{0} is not the directory of a shadow run\nhint: firesteel run --shadow DIR job.py makes one")]
    Missing(PathBuf),
    #[error("{0} has other files, so it cannot become a shadow\nhint: name a new or an empty directory")]
    NotEmpty(PathBuf),
    #[error("{0} is a shadow of a newer Firesteel\nhint: name a new directory")]
    Newer(PathBuf),
    #[error("{0}")]
    Refused(String),
    #[error("the worker has not confined this executor to its shadow\nhint: upgrade the worker")]
    NotConfined,
    #[error("cannot use {path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    #[error("{path} is damaged: {source}\nhint: run the jobs again with a new directory")]
    Damaged { path: PathBuf, source: serde_json::Error },
}

impl ShadowError {
    pub fn at(path: &Path) -> impl Fn(io::Error) -> Self {
        |source| Self::Io { path: path.to_owned(), source }
    }
}

#[derive(Debug, Clone)]
pub struct ShadowDirectory {
    /// Absolute, and without symbolic links.
    root: PathBuf,
}

impl ShadowDirectory {
    pub fn open(path: &Path) -> Result<Self, ShadowError> {
        match fs::read_to_string(path.join(FORMAT_FILE)) {
            // It is empty for a moment while another run creates it.
            Ok(format) if format.trim() == FORMAT || format.is_empty() => {
                Ok(Self { root: path.canonicalize().map_err(ShadowError::at(path))? })
            }
            Ok(_) => Err(ShadowError::Newer(path.to_owned())),
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                Err(ShadowError::Missing(path.to_owned()))
            }
            Err(error) => Err(ShadowError::at(path)(error)),
        }
    }

    pub fn open_or_create(path: &Path) -> Result<Self, ShadowError> {
        let failed = ShadowError::at(path);
        DirBuilder::new().recursive(true).mode(PRIVATE).create(path).map_err(&failed)?;
        if fs::read_dir(path).map_err(&failed)?.next().is_none() {
            fs::set_permissions(path, fs::Permissions::from_mode(PRIVATE)).map_err(&failed)?;
            fs::write(path.join(FORMAT_FILE), FORMAT).map_err(&failed)?;
        }

        Self::open(path).map_err(|error| match error {
            ShadowError::Missing(path) => ShadowError::NotEmpty(path),
            other => other,
        })
    }

    /// An executor has only a manifest, for its refusals. Its supervisor makes that in the scratch directory.
    pub fn of_executor(scratch: &Path) -> Self {
        Self { root: scratch.to_owned() }
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Locked by the one run that may use the shadow.
    pub fn lock_file(&self) -> PathBuf {
        self.root.join(FORMAT_FILE)
    }

    /// What was written to disks, under its absolute path: the upper layer of all overlay mounts.
    pub fn disk(&self) -> PathBuf {
        self.root.join("disk")
    }

    /// What the supervisor needs for these mounts.
    pub fn mounts(&self) -> PathBuf {
        self.root.join("mounts")
    }

    /// The list of what a run has put into [`Self::disk`] only for its mounts, with NUL behind each path.
    pub fn placeholders(&self) -> PathBuf {
        self.mounts().join("placeholders")
    }

    /// What was written to object stores and HDFS.
    pub fn stores(&self) -> PathBuf {
        self.root.join("stores")
    }

    /// The changed entries of metastores and other catalogs.
    pub fn catalogs(&self) -> PathBuf {
        self.root.join("catalogs")
    }

    /// The rows that were meant for databases and topics.
    pub fn recordings(&self) -> PathBuf {
        self.root.join("recordings")
    }

    /// For files that end with a command.
    pub fn scratch(&self) -> PathBuf {
        self.root.join("scratch")
    }

    /// Where the supervisor says why it could not enforce a run.
    pub fn failure_file(&self) -> PathBuf {
        self.scratch().join("failure")
    }

    /// The URL of the directory in an object store or HDFS that has the shadow's objects, if they are not in [`Self::stores`].
    pub fn store(&self) -> Result<Option<String>, ShadowError> {
        let path = self.root.join(STORE_FILE);
        match fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            url => url.map(Some).map_err(ShadowError::at(&path)),
        }
    }

    pub fn set_store(&self, url: &str) -> Result<(), ShadowError> {
        let path = self.root.join(STORE_FILE);
        let unfinished = self.scratch().join(STORE_FILE);
        fs::write(&unfinished, url)
            .and_then(|()| fs::rename(&unfinished, &path))
            .map_err(ShadowError::at(&path))
    }

    pub fn manifest(&self) -> PathBuf {
        self.root.join(MANIFEST)
    }

    /// For [`Event::append_to`].
    pub fn open_manifest(&self) -> Result<File, ShadowError> {
        let path = self.manifest();
        File::options().create(true).append(true).open(&path).map_err(ShadowError::at(&path))
    }

    pub fn note(&self, event: &Event) -> Result<(), ShadowError> {
        event.append_to(&self.open_manifest()?).map_err(ShadowError::at(&self.manifest()))
    }

    /// Whether the runs have written, replaced or deleted a file at this path of a disk, or below it.
    pub fn has_changed_on_disk(&self, path: &Path) -> bool {
        self.changed_on_disk(path).next().is_some()
    }

    /// The real paths of those files.
    pub fn changed_on_disk(&self, path: &Path) -> impl Iterator<Item = PathBuf> {
        let (disk, mut open) = (self.disk(), vec![Path::new("/").join(path)]);
        std::iter::from_fn(move || {
            loop {
                let real = open.pop()?;
                let own = disk.join(real.strip_prefix("/").unwrap_or(&real));
                match fs::symlink_metadata(&own) {
                    Ok(found) if found.is_dir() => {
                        open.extend(
                            fs::read_dir(own)
                                .into_iter()
                                .flatten()
                                .flatten()
                                .map(|entry| real.join(entry.file_name())),
                        );
                    }
                    Ok(_) => return Some(real),
                    Err(_) => {}
                }
            }
        })
    }

    pub fn events(&self) -> Result<Vec<Event>, ShadowError> {
        let path = self.manifest();
        let text = match fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            text => text.map_err(ShadowError::at(&path))?,
        };
        let events: Result<Vec<Event>, _> = text.lines().map(serde_json::from_str).collect();
        events.map_err(|source| ShadowError::Damaged { path, source })
    }
}

/// The one spelling of a path, as far as it exists.
pub fn without_links(path: &Path) -> PathBuf {
    let resolved = path
        .ancestors()
        .find_map(|above| Some(above.canonicalize().ok()?.join(path.strip_prefix(above).ok()?)));
    resolved.as_deref().unwrap_or(path).components().collect()
}
