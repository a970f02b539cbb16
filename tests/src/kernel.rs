//! A Python with a plain PySpark client that runs cell after cell, as a notebook's kernel does.

use crate::cluster::{Cluster, Started};
use crate::pyspark::environment;
use std::io::{BufRead, BufReader, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::Command;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(180);
const LOOP: &str = r#"
import contextlib, io, json, sys
# PySpark takes a program without a file for its own doctests.
__file__ = "kernel.py"
from pyspark.sql import SparkSession, functions as F
for line in sys.stdin:
    with contextlib.redirect_stdout(io.StringIO()) as printed:
        try:
            exec(json.loads(line), globals())
        except Exception as error:
            print(f"raised {type(error).__name__}: {error}")
    print(json.dumps(printed.getvalue().strip()), flush=True)
"#;

pub struct Kernel {
    _python: Started,
    line: BufReader<UnixStream>,
}

impl Kernel {
    /// Where the cluster has security it has this user's token; without a user it has none.
    pub fn start(cluster: &Cluster, user: Option<&str>) -> Self {
        let (near, far) = UnixStream::pair().expect("sockets");
        near.set_read_timeout(Some(PATIENCE)).expect("a time limit");
        let mut command = Command::new(environment().join("bin/python"));
        command.args(["-B", "-c", LOOP]).current_dir(cluster.dir()).env("USER", user.unwrap_or("nobody"));
        command.stdin(OwnedFd::from(far.try_clone().expect("a descriptor"))).stdout(OwnedFd::from(far));
        command.env_remove("SPARK_CONNECT_AUTHENTICATE_TOKEN").env_remove("SPARK_USER");
        if let Some(files) = user.and_then(|user| cluster.security(user)) {
            let token = std::fs::read_to_string(files.join("token")).expect("a token");
            command.env("SPARK_CONNECT_AUTHENTICATE_TOKEN", token.trim());
            command.env("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH", files.join("masters.pem"));
        }
        Self { _python: Started::as_it_is(&mut command), line: BufReader::new(near) }
    }

    /// What the cell prints, and then `raised CLASS: MESSAGE` if it does.
    pub fn run(&mut self, cell: &str) -> String {
        self.begin(cell);
        self.output()
    }

    pub fn begin(&mut self, cell: &str) {
        writeln!(self.line.get_mut(), "{}", serde_json::json!(cell)).expect("Python listens");
    }

    /// Waits for the end of the cell that was begun.
    pub fn output(&mut self) -> String {
        let mut answer = String::new();
        self.line.read_line(&mut answer).expect("the cell ends");
        serde_json::from_str(&answer).expect("Python lives")
    }

    #[track_caller]
    pub fn assert_raises(&mut self, cell: &str, words: &[&str]) {
        let printed = self.run(cell);
        let is_so = printed.starts_with("raised ") && words.iter().all(|words| printed.contains(words));
        assert!(is_so, "{cell}\n{words:?} in: {printed}");
    }
}
