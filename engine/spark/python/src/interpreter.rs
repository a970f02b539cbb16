//! Which Python runs an executor's functions, and with which packages.

use crate::work::Environment;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

/// What an executor has for its Python processes.
#[derive(Debug, Clone)]
pub struct Host {
    /// Private, and removed with the executor.
    pub directory: PathBuf,
    /// Where parcels are.
    pub shelf: PathBuf,
    /// A file that the driver fetches what functions print from.
    pub printed: PathBuf,
    /// The worker's Python.
    pub python: Option<PathBuf>,
    pub memory_bytes: u64,
    /// Our own modules: their paths and texts.
    pub package: &'static [(&'static str, &'static str)],
}

impl Host {
    /// Writes our package into `site`, and puts the script's PySpark beside it.
    pub(crate) fn furnish(&self, site: &Path, environment: &Environment) -> io::Result<()> {
        for (name, text) in self.package.iter().filter(|(name, _)| !name.starts_with("pyspark/")) {
            let path = site.join(name);
            path.parent().map_or(Ok(()), fs::create_dir_all)?;
            fs::write(path, text)?;
        }
        // It was not sent where the worker's Python has the same.
        match environment.pyspark.as_ref().map(|(_, parcel)| self.shelf.join(parcel)) {
            Some(sent) if sent.exists() => symlink(sent, site.join("pyspark")),
            _ => Ok(()),
        }
    }

    /// Those to try, in turn. An archive's may be made anew below `spare`.
    pub(crate) fn interpreters(&self, environment: &Environment, spare: &Path) -> io::Result<Vec<PathBuf>> {
        let mut found = Vec::new();
        for named in &environment.interpreters {
            let mut parts = named.components().skip_while(|part| *part == std::path::Component::CurDir);
            let archive = parts.next().and_then(|first| environment.files.get(first.as_os_str().to_str()?));
            match archive {
                // Its packages are the reason for it, so no other will do.
                Some(parcel) => {
                    let python = self.shelf.join(parcel).join(parts.collect::<PathBuf>());
                    return Ok(vec![fitted(&python, self.python.as_deref(), spare)?]);
                }
                None if named.is_absolute() && !named.exists() => {}
                None => found.push(named.clone()),
            }
        }
        found.extend(self.python.clone());
        found.dedup();
        Ok(found)
    }
}

/// The Python of an archive. A virtual environment links to that of the machine that has made it: where the link leads nowhere, this makes
/// one in `new`, with its packages and a Python from here.
pub fn fitted(python: &Path, usual: Option<&Path>, new: &Path) -> io::Result<PathBuf> {
    if python.exists() || !python.is_symlink() {
        return Ok(python.to_owned());
    }
    let lib = python.ancestors().nth(2).unwrap_or(python).join("lib");
    let mut versions =
        fs::read_dir(&lib)?.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned());
    let wanted = versions.find(|name| name.starts_with("python3")).unwrap_or_else(|| "python3".to_owned());
    let beside = usual.and_then(|usual| Some(usual.canonicalize().ok()?.parent()?.to_owned()));
    let path = env::var_os("PATH").unwrap_or_default();
    let found = beside
        .into_iter()
        .chain(env::split_paths(&path))
        .find_map(|directory| directory.join(&wanted).canonicalize().ok());
    let found = found.ok_or_else(|| {
        io::Error::other(format!("the environment was made with {wanted}, which this machine lacks"))
    })?;
    fs::create_dir_all(new.join("bin"))?;
    fs::write(
        new.join("pyvenv.cfg"),
        format!(
            "home = {}\ninclude-system-site-packages = false\n",
            found.parent().unwrap_or(&found).display()
        ),
    )?;
    for name in ["lib", "lib64"] {
        symlink(&lib, new.join(name))?;
    }
    symlink(found, new.join("bin/python")).map(|()| new.join("bin/python"))
}
