//! The driver of a Python that was started by itself, as `python job.py` or pytest. It runs `submit pyspark-shell`, reads from
//! standard output where the driver listens, and ends the application by closing standard input (`python/firesteel/launcher.py`).

use super::server::{Server, Socket};
use crate::driver::interruption;
use firesteel_common::PythonLaunch;
use std::error::Error;
use std::io::{self, Write};

pub async fn run(launch: PythonLaunch) -> Result<u8, Box<dyn Error>> {
    let Socket { directory, listener } = Socket::bind(&launch)?;
    let server = Server::start(launch.clone(), listener)?;
    let end = tokio::select! {
        attended = attend(&launch, &directory) => attended.map(|()| 0).map_err(Into::into),
        why = interruption(server.attached.view.clone()) => Err(why.into()),
    };
    server.stop(None).await;
    end
}

/// Tells that Python where the socket is, and returns when it has ended.
pub async fn attend(launch: &PythonLaunch, directory: &std::path::Path) -> io::Result<()> {
    let hello = serde_json::to_string(&Hello {
        directory,
        files: &launch.application.scratch_dir,
        paths: super::interpreter::py_files(launch).collect(),
    })?;
    writeln!(io::stdout(), "{hello}")?;
    // The pipe closes however that Python ends.
    let _ = tokio::task::spawn_blocking(|| io::copy(&mut io::stdin(), &mut io::sink())).await;
    Ok(())
}

#[derive(serde::Serialize)]
struct Hello<'a> {
    directory: &'a std::path::Path,
    files: &'a std::path::Path,
    /// For `sys.path`.
    paths: Vec<std::path::PathBuf>,
}
