//! An S3 of the tests' own: moto, which `scripts/get-moto.sh` puts beside what is built. It is for right and wrong, not for speed.

use crate::programs::target_dir;
use crate::tools;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

/// Ends with its standard input, and so with the tests, however they end.
const SERVER: &str = "import sys
from moto.server import ThreadedMotoServer
server = ThreadedMotoServer(ip_address='127.0.0.1', port=0, verbose=False)
server.start()
print(server.get_host_and_port()[1], flush=True)
sys.stdin.read()
server.stop()";

/// A running server.
#[derive(Debug)]
pub struct S3 {
    server: Child,
    port: u16,
}

impl S3 {
    /// `None` where there is no moto, which is reported.
    ///
    /// # Panics
    /// Without it where it is required.
    pub fn start() -> Option<Self> {
        let moto = tools::find("moto", target_dir().join("moto"))?;
        let mut server = Command::new("python3")
            .args(["-c", SERVER])
            .env("PYTHONPATH", moto)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("python3 runs");
        let mut line = String::new();
        BufReader::new(server.stdout.take().expect("piped")).read_line(&mut line).expect("a line");
        let port = line.trim().parse().unwrap_or_else(|_| panic!("moto has not started: {line:?}"));
        Some(Self { server, port })
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    pub fn endpoint(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    pub fn make_bucket(&self, bucket: &str) -> &Self {
        self.put(bucket, b"");
        self
    }

    /// `path` begins with the bucket.
    pub fn put(&self, path: &str, body: &[u8]) {
        let answer = self.ask("PUT", path, body);
        assert!(answer.starts_with("HTTP/1.1 200"), "{path}: {answer}");
    }

    /// The keys of a bucket's objects that begin so, in order, but no more than a thousand.
    pub fn keys(&self, bucket: &str, prefix: &str) -> Vec<String> {
        let answer = self.ask("GET", &format!("{bucket}?list-type=2&prefix={prefix}"), b"");
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
        let keys = answer.split("<Key>").skip(1).filter_map(|rest| rest.split("</Key>").next());
        keys.map(str::to_owned).collect()
    }

    /// The whole answer.
    pub fn ask(&self, method: &str, path: &str, body: &[u8]) -> String {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).expect("moto listens");
        let head = format!(
            "{method} /{path} HTTP/1.1\r\nHost: 127.0.0.1:{}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
            self.port,
            body.len()
        );
        let mut answer = Vec::new();
        stream.write_all(head.as_bytes()).and_then(|()| stream.write_all(body)).expect("sent");
        stream.read_to_end(&mut answer).expect("an answer");
        String::from_utf8_lossy(&answer).into_owned()
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}

/// Has `submit` reach S3 there, as by the AWS command line's variables, and never ask a cloud's machine for keys.
pub fn reach<'a>(submit: &'a mut Command, endpoint: &str) -> &'a mut Command {
    submit
        .env("AWS_ACCESS_KEY_ID", "tests")
        .env("AWS_SECRET_ACCESS_KEY", "tests")
        .env("AWS_REGION", "us-east-1")
        .env("AWS_ENDPOINT_URL", endpoint)
        .env_remove("AWS_SESSION_TOKEN")
        .env_remove("AWS_ENDPOINT_URL_S3")
}
