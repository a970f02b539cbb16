//! The files of `local:` URIs, and those that a gateway has named by their URLs. The driver puts them where uploaded ones are, so its
//! sandbox and its keys decide what it may read.

use crate::store_files::{self, Operation};
use firesteel_common::{ProgramLaunch, PythonLaunch, redacted};
use firesteel_os::confinement::Rights;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// As in Spark, a missing jar of `--jars` is skipped: shared defaults name some that only an image has.
pub async fn provide(launch: &mut PythonLaunch) -> Result<(), String> {
    let program = &mut launch.program;
    let Some(script) = &mut program.pyspark else { return Ok(()) };
    let scratch = &launch.application.scratch_dir;

    for (name, path) in &script.worker_paths {
        let is_library = script.py_files.contains(name);
        let is_code = is_library || *name == program.name;
        let target = scratch.join(name);

        let is_url = !path.starts_with('/');
        let original = if is_url { download(&launch.application, path, &target).await? } else { path.into() };
        if is_url && *name == program.name {
            launch.script.clone_from(&target);
        }
        let unpacked = script.archives.get(name).map(|directory| scratch.join(directory));
        let placed = Rights::User.blocking(move || match unpacked {
            Some(directory) => firesteel_archives::unpack(&original, &directory, u64::MAX),
            None if is_url => fs::rename(&original, &target),
            None => place(&original, &target, is_code),
        });
        match placed.await.map_err(io::Error::other).flatten() {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound && is_library && name.ends_with(".jar") => {
                eprintln!("warning: the driver's machine has no {path}, so that jar is skipped");
                script.py_files.retain(|other| other != name);
                program.files.retain(|file| file.name != *name);
            }
            Err(error) => {
                return Err(format!(
                    "cannot read {path} on the driver's worker: {error}\n\
                     hint: a local: file has to be on every worker, and readable for applications"
                ));
            }
        }
    }
    Ok(())
}

/// Returns a file beside the `target`, whose name an archive's directory may need.
async fn download(application: &ProgramLaunch, url: &str, target: &Path) -> Result<PathBuf, String> {
    let file = target.with_added_extension("download");
    let copy = Operation::Copy(vec![(url.to_owned(), file.display().to_string())]);
    let copied = store_files::run(&application.conf, copy).await;
    copied.map_err(|error| redacted(&format!("cannot fetch {url}: {error}")).into_owned())?;
    Ok(file)
}

/// An application may change a file of `--files`, so it gets a copy.
fn place(original: &Path, target: &Path, is_code: bool) -> io::Result<()> {
    if fs::metadata(original)?.is_file() && !is_code {
        return fs::copy(original, target).map(drop);
    }

    fs::File::open(original)?;
    std::os::unix::fs::symlink(original, target)
}
