//! The Python that runs `foreachBatch` for a client at `sc://`. It is the driver's child, and a second client of the session.

use firesteel_common::PythonLaunch;
use firesteel_common::sessions::SOCKET;
use firesteel_spark_session::StreamFunction;
use std::error::Error;
use std::fs;
use std::path::Path;
use std::process::ExitStatus;

pub async fn run(
    mut launch: PythonLaunch,
    function: StreamFunction,
) -> Result<ExitStatus, Box<dyn Error + Send + Sync>> {
    let own = launch.application.scratch_dir.join(SOCKET[0]);
    let files = tempfile::tempdir_in(&own)?;
    for (name, content) in &function.artifacts {
        if let Some(name) = name.strip_prefix("pyfiles/").and_then(|name| Path::new(name).file_name()) {
            fs::write(files.path().join(name), content.as_slice())?;
        }
    }

    let pickle = files.path().join("function.pickle");
    fs::write(&pickle, &function.command)?;
    launch.script = "-m".into();
    launch.program.arguments = vec![
        "firesteel.stream_function".to_owned(),
        pickle.display().to_string(),
        serde_json::to_string(&function)?,
    ];

    let mut python = super::python::start(super::interpreter::command(&launch, &own)?, false)?;
    Ok(python.wait().await?)
}
