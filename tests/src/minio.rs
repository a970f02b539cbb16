//! A real S3 server of the tests' own: MinIO, which `scripts/get-minio.sh` puts beside what is built. Unlike moto, it checks signatures
//! and lets only one of several conditional puts win.

use crate::port::Port;
use crate::procs::wait_for;
use crate::programs::target_dir;
use crate::tools;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

const KEY: &str = "minio-test-key";
pub const BUCKET: &str = "tables";

/// A running server with one bucket.
#[derive(Debug)]
pub struct Minio {
    server: Child,
    port: Port,
    home: TempDir,
}

impl Minio {
    /// `None` where there is no MinIO, which is reported.
    ///
    /// # Panics
    /// Without it where it is required.
    pub fn start() -> Option<Self> {
        let program = tools::find("minio", target_dir().join("conda/minio-server/bin/minio"))?;
        let (home, port) = (tempfile::tempdir().expect("temporary directory"), Port::take());
        std::fs::create_dir_all(home.path().join("data").join(BUCKET)).expect("a bucket");
        let log = std::fs::File::create(home.path().join("log")).expect("log file");
        let server = Command::new(program)
            .args(["server", "--quiet", "--address", &format!("127.0.0.1:{}", port.number())])
            .arg(home.path().join("data"))
            .env_clear()
            .env("HOME", home.path())
            .envs([("MINIO_ROOT_USER", KEY), ("MINIO_ROOT_PASSWORD", KEY)])
            // The last lets it use a directory on the root disk.
            .envs([("MINIO_UPDATE", "off"), ("MINIO_BROWSER", "off"), ("MINIO_CI_CD", "on")])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .expect("minio runs");
        let minio = Self { server, port, home };
        wait_for("MinIO ready", Duration::from_secs(60), || match minio.health() {
            Ok(answer) if answer.starts_with("HTTP/1.1 200") => Ok(()),
            other => Err(format!("{other:?}: {:?}", std::fs::read_to_string(minio.home.path().join("log")))),
        });
        Some(minio)
    }

    fn health(&self) -> std::io::Result<String> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port.number()))?;
        stream.write_all(
            b"GET /minio/health/cluster HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n",
        )?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).map(|_| answer)
    }

    /// Where the server keeps the bucket: each object is a directory with the name of its key.
    pub fn bucket_directory(&self) -> PathBuf {
        self.home.path().join("data").join(BUCKET)
    }

    /// Has `submit` reach this server and no other. Settings, because variables such as `AWS_ACCESS_KEY_ID` count only for a script with an
    /// address in S3, and a store without keys asks the cloud's metadata service for some.
    pub fn reach(&self, submit: &mut Command) {
        Self::reach_at(&format!("http://127.0.0.1:{}", self.port()), submit);
    }

    pub fn port(&self) -> u16 {
        self.port.number()
    }

    /// As [`Self::reach`], through a proxy at this endpoint.
    pub fn reach_at(endpoint: &str, submit: &mut Command) {
        let has_script =
            submit.get_args().any(|argument| Path::new(argument).extension().is_some_and(|own| own == "py"));
        assert!(
            !has_script,
            "behind a script the settings would be its arguments; pass Minio::flags before it"
        );
        submit.args(Self::flags_at(endpoint));
    }

    /// What [`Self::reach`] adds.
    pub fn flags(&self) -> Vec<String> {
        Self::flags_at(&format!("http://127.0.0.1:{}", self.port()))
    }

    fn flags_at(endpoint: &str) -> Vec<String> {
        let options = [
            ("aws_endpoint", endpoint),
            ("aws_metadata_endpoint", endpoint),
            ("aws_allow_http", "true"),
            ("aws_region", "us-east-1"),
            ("aws_access_key_id", KEY),
            ("aws_secret_access_key", KEY),
        ];
        options.map(|(name, value)| format!("--conf=firesteel.store.{name}={value}")).to_vec()
    }
}

impl Drop for Minio {
    fn drop(&mut self) {
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}
