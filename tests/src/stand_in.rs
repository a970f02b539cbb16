//! A store as it can be on a bad day: it answers by itself, or stands before another one, and is slow, busy or cut off as told.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// What somebody has asked.
#[derive(Debug, Clone)]
pub struct Request {
    /// `GET /bucket/key HTTP/1.1`
    pub line: String,
    /// The other lines, with their ends.
    pub headers: String,
    pub body: Vec<u8>,
}

impl Request {
    pub fn header(&self, name: &str) -> Option<&str> {
        let lines = self.headers.lines().filter_map(|line| line.split_once(": "));
        lines.into_iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }

    /// The answer of the server that listens on that port of the loopback interface.
    pub fn pass(&self, port: u16) -> Answer {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("it listens");
        let kept = self.headers.lines().filter(|line| !line.to_lowercase().starts_with("connection:"));
        let headers: String = kept.map(|line| format!("{line}\r\n")).collect();
        let head = format!("{}\r\n{headers}Connection: close\r\n\r\n", self.line);
        let mut bytes = Vec::new();
        stream.write_all(head.as_bytes()).and_then(|()| stream.write_all(&self.body)).expect("sent");
        // A server that refuses a request without reading its body resets the connection after its answer.
        let end = stream.read_to_end(&mut bytes);
        assert!(end.is_ok() || !bytes.is_empty(), "no answer: {end:?}");
        Answer { bytes, pauses: Duration::ZERO, is_cut: false }
    }
}

/// What is sent back, and how.
#[derive(Debug, Clone)]
pub struct Answer {
    bytes: Vec<u8>,
    pauses: Duration,
    is_cut: bool,
}

impl Answer {
    /// `status` is a code with its name. The body is left out where it was not asked for.
    pub fn new(request: &Request, status: &str, headers: &str, body: &[u8]) -> Self {
        let head = format!(
            "HTTP/1.1 {status}\r\n{headers}Content-Length: {}\r\nConnection: close\r\n\r\n",
            body.len()
        );
        let body = if request.line.starts_with("HEAD ") { b"" } else { body };
        Self { bytes: [head.as_bytes(), body].concat(), pauses: Duration::ZERO, is_cut: false }
    }

    /// A file, or the part of it that was asked for.
    pub fn part(request: &Request, headers: &str, body: &[u8]) -> Self {
        let headers = format!("{headers}Accept-Ranges: bytes\r\n");
        let range = request.header("Range").or_else(|| request.header("x-ms-range"));
        let range = range.and_then(|range| range.strip_prefix("bytes=")?.split_once('-'));
        let Some((begin, end)) = range else { return Self::new(request, "200 OK", &headers, body) };
        let last = body.len().saturating_sub(1);
        let (begin, end) = match (begin.parse(), end.parse()) {
            (Ok(begin), Ok(end)) => (begin, last.min(end)),
            (Ok(begin), Err(_)) => (begin, last),
            (Err(_), suffix) => (body.len() - suffix.unwrap_or(0).min(body.len()), last),
        };
        let headers = format!("{headers}Content-Range: bytes {begin}-{end}/{}\r\n", body.len());
        Self::new(request, "206 Partial Content", &headers, &body[begin..=end])
    }

    /// The body is sent in eight pieces, with a pause before each of them and before the head.
    pub fn slowly(self, pauses: Duration) -> Self {
        Self { pauses, ..self }
    }

    /// The connection ends in the middle of what is long.
    pub fn cut(self) -> Self {
        Self { is_cut: self.bytes.len() > 10_000, ..self }
    }

    fn send(&self, stream: &mut TcpStream) -> std::io::Result<()> {
        let end = if self.is_cut { self.bytes.len() / 2 } else { self.bytes.len() };
        let head = self.bytes.windows(4).position(|end| end == b"\r\n\r\n").map_or(end, |at| end.min(at + 4));
        let (head, body) = self.bytes[..end].split_at(head);
        for piece in std::iter::once(head).chain(body.chunks(body.len().div_ceil(8).max(1))) {
            std::thread::sleep(self.pauses);
            stream.write_all(piece)?;
        }
        stream.shutdown(Shutdown::Both)
    }
}

/// Runs until it is dropped.
#[derive(Debug)]
pub struct StandIn {
    port: u16,
    asked: Arc<Mutex<Vec<Request>>>,
    is_over: Arc<AtomicBool>,
}

impl StandIn {
    /// `answer` is told how many requests came before.
    pub fn start(answer: impl Fn(usize, &Request) -> Answer + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind(("127.0.0.1", 0)).expect("a free port");
        let port = listener.local_addr().expect("it is bound").port();
        let (asked, is_over) = (Arc::new(Mutex::new(Vec::new())), Arc::new(AtomicBool::new(false)));
        let (all, over, answer) = (Arc::clone(&asked), Arc::clone(&is_over), Arc::new(answer));
        std::thread::spawn(move || {
            for stream in listener.incoming().take_while(|_| !over.load(Ordering::Relaxed)).flatten() {
                let (all, answer) = (Arc::clone(&all), Arc::clone(&answer));
                // Who goes away in the middle is no fault of the server.
                std::thread::spawn(move || serve(stream, &all, &*answer).ok());
            }
        });
        Self { port, asked, is_over }
    }

    pub fn endpoint(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// All that was asked, in order.
    pub fn asked(&self) -> Vec<Request> {
        self.asked.lock().expect("no panic before").clone()
    }
}

impl Drop for StandIn {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        // Wakes the one who waits for a connection.
        let _ = TcpStream::connect(("127.0.0.1", self.port));
    }
}

fn serve(
    stream: TcpStream,
    asked: &Mutex<Vec<Request>>,
    answer: &(dyn Fn(usize, &Request) -> Answer + Send + Sync),
) -> std::io::Result<()> {
    let mut reader = BufReader::new(stream);
    let mut request = Request { line: String::new(), headers: String::new(), body: Vec::new() };
    reader.read_line(&mut request.line)?;
    request.line.truncate(request.line.trim_end().len());
    while reader.read_line(&mut request.headers)? > 2 {}
    request.headers.truncate(request.headers.trim_end().len());
    let length = request.header("Content-Length").and_then(|length| length.parse().ok()).unwrap_or(0);
    request.body.resize(length, 0);
    reader.read_exact(&mut request.body)?;
    let before = {
        let mut asked = asked.lock().expect("no panic before");
        asked.push(request.clone());
        asked.len() - 1
    };
    answer(before, &request).send(reader.get_mut())
}
