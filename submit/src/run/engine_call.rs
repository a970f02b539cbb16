//! Questions to the engine, which has the libraries for Kerberos and the clouds.

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::error::Error;
use std::io::BufWriter;
use std::process::{Command, Stdio};

pub struct Answer<T> {
    /// `None` if the engine has failed.
    pub value: Option<T>,
    pub complaints: String,
}

/// The settings may have secrets, so they go through a pipe.
pub fn ask<T: DeserializeOwned>(
    arguments: &[&str],
    request: &impl Serialize,
) -> Result<Answer<T>, Box<dyn Error>> {
    let engine = super::driver::engine().map_err(|_| "this needs firesteel-engine beside submit")?;
    let mut command = Command::new(engine);
    let mut child = command
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    if let Some(input) = child.stdin.take() {
        serde_json::to_writer(BufWriter::new(input), request)?;
    }

    let output = child.wait_with_output()?;
    let value = output.status.success().then(|| serde_json::from_slice(&output.stdout)).transpose()?;
    Ok(Answer { value, complaints: String::from_utf8_lossy(&output.stderr).into_owned() })
}
