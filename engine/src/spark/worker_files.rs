//! The files of `local:` URIs. The driver puts them where uploaded ones are, so its sandbox decides what it may read.

use firesteel_common::PythonLaunch;
use std::path::Path;
use std::{fs, io};

/// As in Spark, a missing jar of `--jars` is skipped: shared defaults name some that only an image has.
pub fn provide(launch: &mut PythonLaunch) -> Result<(), String> {
    let program = &mut launch.program;
    let Some(script) = &mut program.pyspark else { return Ok(()) };

    for (name, path) in &script.worker_paths {
        let is_library = script.py_files.contains(name);
        let is_code = is_library || *name == program.name;

        match place(Path::new(path), &launch.application.scratch_dir.join(name), is_code) {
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

/// An application may change a file of `--files`, so it gets a copy.
fn place(original: &Path, target: &Path, is_code: bool) -> io::Result<()> {
    if fs::metadata(original)?.is_file() && !is_code {
        return fs::copy(original, target).map(drop);
    }

    fs::File::open(original)?;
    std::os::unix::fs::symlink(original, target)
}
