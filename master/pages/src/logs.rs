//! What processes have written, fetched from their workers: the last lines as a page, all of it as a file, and what comes as a
//! stream.

use super::actions::{error_text, failure};
use super::layout::{Live, Page, Section, executor_state, path};
use super::live::Slots;
use super::{Answer, Refusal, View, WebContext, application_path};
use axum::Extension;
use axum::body::{Body, Bytes};
use axum::extract::{Path, Query, State};
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::response::sse::{Event, KeepAlive, Sse};
use firesteel_common::{ProcessId, split_hint};
use firesteel_master_core::Application;
use firesteel_master_node::services;
use firesteel_master_node::services::logs::{Source, Wanted, relay};
use firesteel_proto::v1;
use maud::{Html, html};
use serde::Deserialize;
use serde_json::json;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};

/// What a page shows of a log's end, and what a search looks through.
const TAIL_BYTES: u64 = 128 << 10;
const SEARCH_BYTES: u64 = 8 << 20;
/// What a page shows of a result's beginning.
const RESULT_BYTES: u64 = 256 << 10;
const FOUND_LINES_MAX: usize = 2000;
/// A worker that does not answer in this time holds no page up any longer.
const PATIENCE: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Asked {
    stream: Stream,
    /// Only lines that hold this, in any case.
    q: String,
    /// Only lines that say that they are at least so bad.
    level: Level,
    /// Where to go on following.
    offset: u64,
}

impl Asked {
    /// Only some of the lines are wanted.
    fn is_search(&self) -> bool {
        !self.q.trim().is_empty() || self.level != Level::Any
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    #[default]
    Any,
    Warn,
    Error,
}

impl Level {
    const ALL: [(Self, &str, &str); 3] = [
        (Self::Any, "any", "any"),
        (Self::Warn, "warn", "warnings and errors"),
        (Self::Error, "error", "errors"),
    ];

    /// Logs name a line's level in capitals, as a word of its own, whatever else their form is.
    fn takes(self, line: &str) -> bool {
        let says = |names: &[&str]| {
            line.split(|c: char| !c.is_ascii_alphanumeric()).any(|word| names.contains(&word))
        };
        match self {
            Self::Any => true,
            Self::Warn => says(&["WARN", "WARNING", "ERROR", "FATAL"]),
            Self::Error => says(&["ERROR", "FATAL"]),
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Stream {
    Stdout,
    #[default]
    Stderr,
}

impl Stream {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Stdout => "stdout",
            Self::Stderr => "stderr",
        }
    }

    fn proto(self) -> v1::LogStream {
        match self {
            Self::Stdout => v1::LogStream::Stdout,
            Self::Stderr => v1::LogStream::Stderr,
        }
    }
}

/// A process whose log can be asked for.
struct Log {
    app: Arc<Application>,
    process: ProcessId,
}

impl Log {
    fn find(view: &View, id: &str, process: &str, rest: &str) -> Result<Self, Refusal> {
        let app = view.application(id, &format!("/log/{process}{rest}"))?;
        view.must_own(&app, "read its logs")?;
        match ProcessId::from_name(app.id.clone(), process) {
            Ok(process) => Ok(Self { app, process }),
            Err(error) => Err(view.not_found("No such log", &html! { p { (error) "." } }).into()),
        }
    }

    /// What its worker sends, piece by piece.
    fn read(&self, view: &View, request: v1::ReadLogRequest) -> Result<Chunks, Status> {
        let cluster =
            view.cluster.clone().ok_or_else(|| Status::unimplemented("these pages have no logs"))?;
        let process = Some(v1::ProcessId::from(&self.process));
        let wanted = Wanted::resolve(
            &cluster,
            &view.by.principal,
            v1::ReadLogRequest { process, ..request },
            Source::AnyMaster,
        )?;
        let reader = cluster.clone();
        Ok(services::stream(&cluster, |sender| relay(reader, wanted, sender)).into_inner())
    }

    fn path(&self) -> String {
        format!("{}/log/{}", application_path(&self.app.id), self.process.name())
    }

    /// Whether more may come.
    fn is_live(&self, view: &View) -> bool {
        view.published.state.process(&self.process).is_some_and(|process| process.is_live())
    }
}

type Chunks = mpsc::Receiver<Result<v1::LogChunk, Status>>;

/// A piece of a log, as text.
struct Piece {
    text: String,
    /// Where it goes on.
    next_offset: u64,
    /// What is shown does not begin where the log does.
    cut: bool,
}

/// What is there from the request's beginning on, but not much more than `bytes_max`.
async fn piece(log: &Log, view: &View, request: v1::ReadLogRequest, bytes_max: u64) -> Result<Piece, Status> {
    let mut chunks = log.read(view, request)?;
    let (mut bytes, mut next_offset) = (Vec::new(), 0);
    let reading = async {
        while let Some(chunk) = chunks.recv().await {
            let chunk = chunk?;
            next_offset = chunk.next_offset;
            bytes.extend(chunk.data);
            // One that is written faster than it is read has no end.
            if bytes.len() as u64 >= bytes_max {
                break;
            }
        }
        Ok::<(), Status>(())
    };
    match tokio::time::timeout(PATIENCE, reading).await {
        Ok(end) => end?,
        Err(_) => return Err(Status::deadline_exceeded("the worker has not sent its log in time")),
    }
    let cut = next_offset > bytes.len() as u64;
    // What is cut begins with a whole line.
    let from = if cut { bytes.iter().position(|b| *b == b'\n').map_or(0, |at| at + 1) } else { 0 };
    Ok(Piece { text: shown(bytes.get(from..).unwrap_or_default()), next_offset, cut })
}

async fn tail(log: &Log, view: &View, stream: Stream, tail_bytes: u64) -> Result<Piece, Status> {
    let request = v1::ReadLogRequest { stream: stream.proto().into(), tail_bytes, ..Default::default() };
    piece(log, view, request, tail_bytes.saturating_mul(2)).await
}

/// What the driver of an application has written to its standard output: its result, or the beginning of it.
pub async fn result(view: &View, app: &Arc<Application>) -> Html {
    let Some((attempt, _)) = app.driver() else {
        return html! { p.note { "There is none yet." } };
    };
    let process = ProcessId::Driver { application: app.id.clone(), attempt };
    let log = Log { app: app.clone(), process };
    let request = v1::ReadLogRequest { stream: v1::LogStream::Stdout.into(), ..Default::default() };
    match piece(&log, view, request, RESULT_BYTES).await {
        Ok(piece) if piece.text.is_empty() => html! {
            p.note { @if app.state.is_final() { "Nothing was written." } @else { "Nothing has been written yet." } }
        },
        Ok(piece) => {
            let long = piece.next_offset >= RESULT_BYTES;
            html! {
                pre.log #result tabindex="0" aria-label="Result" { (piece.text) }
                @if long { p.note { "Only the beginning is shown; the download has all of it." } }
                p { a.button href=(format!("{}/raw?stream=stdout", log.path())) { "Download" } }
            }
        }
        // It is about to be started.
        Err(error) if error.code() == Code::NotFound && !app.state.is_final() => {
            html! { p.note { "There is none yet." } }
        }
        Err(error) => error_text(&error),
    }
}

/// A stretch of a driver's standard output.
pub(crate) struct Output {
    chunks: Chunks,
    offset: u64,
    end: u64,
}

impl Output {
    pub fn open(view: &View, app: &Arc<Application>, offset: u64, bytes: u64) -> Result<Self, Status> {
        let attempt = app.driver().map_or(0, |(attempt, _)| attempt);
        let log =
            Log { app: app.clone(), process: ProcessId::Driver { application: app.id.clone(), attempt } };
        let request =
            v1::ReadLogRequest { stream: v1::LogStream::Stdout.into(), offset, ..Default::default() };
        Ok(Self { chunks: log.read(view, request)?, offset, end: offset.saturating_add(bytes) })
    }

    /// A gap or an early end is an error.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, Status> {
        if self.offset == self.end {
            return Ok(None);
        }
        let chunk = tokio::time::timeout(PATIENCE, self.chunks.recv())
            .await
            .map_err(|_| Status::deadline_exceeded("the worker has not sent the result in time"))?;
        let chunk = chunk
            .transpose()?
            .filter(|chunk| chunk.next_offset.checked_sub(chunk.data.len() as u64) == Some(self.offset));
        let mut data =
            chunk.ok_or_else(|| Status::not_found("a part of the result is gone from its worker"))?.data;
        data.truncate((self.end - self.offset) as usize);
        self.offset += data.len() as u64;
        Ok(Some(data))
    }
}

/// As text without what only a terminal understands.
pub fn shown(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let mut plain = String::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            // A colour or a movement of the cursor: ESC [ … letter.
            '\u{1b}' if chars.peek() == Some(&'[') => {
                chars.next();
                while chars.next_if(|c| !('@'..='~').contains(c)).is_some() {}
                chars.next();
            }
            '\r' if chars.peek() == Some(&'\n') => {}
            '\n' | '\t' => plain.push(c),
            '\r' => plain.push('\n'),
            c if c.is_control() => plain.push('\u{fffd}'),
            c => plain.push(c),
        }
    }
    plain
}

/// The lines of a level that hold `text`, in any case, and how many more there are.
pub fn search(log: &str, text: &str, level: Level) -> (String, usize) {
    let wanted = text.to_lowercase();
    let found: Vec<&str> =
        log.lines().filter(|line| level.takes(line) && line.to_lowercase().contains(&wanted)).collect();
    let hidden = found.len().saturating_sub(FOUND_LINES_MAX);
    let mut lines = found.get(hidden..).unwrap_or_default().join("\n");
    if !lines.is_empty() {
        lines.push('\n');
    }
    (lines, hidden)
}

pub async fn page(
    view: View,
    Path((id, process)): Path<(String, String)>,
    Query(asked): Query<Asked>,
) -> Answer {
    let log = Log::find(&view, &id, &process, "")?;
    let tail =
        tail(&log, &view, asked.stream, if asked.is_search() { SEARCH_BYTES } else { TAIL_BYTES }).await;
    let title = format!("{} of {}", log.process.name(), log.app.spec.name);
    let page = Page::new(&title, Section::Applications, Live::Never)
        .part("head", &heading(&view, &log, &asked))
        .part("log", &body(&view, &log, &asked, tail));
    Ok(view.page(page))
}

fn heading(view: &View, log: &Log, asked: &Asked) -> Html {
    let steps = [
        ("/apps".to_owned(), "Applications".to_owned()),
        (application_path(&log.app.id), log.app.id.to_string()),
    ];
    let process = view.published.state.process(&log.process);
    html! {
        (path(&steps, &log.process.name()))
        h1 {
            "Log of " (log.process.name())
            @if let Some(process) = process { " " (executor_state(process.state)) }
        }
        nav.tabs aria-label="Streams" {
            @for stream in [Stream::Stderr, Stream::Stdout] {
                a href=(format!("{}?stream={}", log.path(), stream.as_str())) aria-current=[(stream == asked.stream).then_some("true")] {
                    @match stream { Stream::Stdout => "standard output", Stream::Stderr => "standard error" }
                }
            }
            a href=(format!("{}/raw?stream={}", log.path(), asked.stream.as_str())) { "Download" }
        }
        form.filter method="get" action=(log.path()) {
            input type="hidden" name="stream" value=(asked.stream.as_str());
            label { "Lines with " input type="search" name="q" value=(asked.q) maxlength="200"; }
            label { "Level "
                select name="level" { @for (level, value, name) in Level::ALL {
                    option value=(value) selected[level == asked.level] { (name) }
                } }
            }
            button type="submit" { "Search" }
            @if !asked.is_search() { button #follow type="button" hidden { "Follow" } }
        }
    }
}

fn body(view: &View, log: &Log, asked: &Asked, tail: Result<Piece, Status>) -> Html {
    let tail = match tail {
        Ok(tail) => tail,
        Err(error) => return html! { section.card { h2 { "The log cannot be shown" } (error_text(&error)) } },
    };
    if asked.is_search() {
        let (lines, hidden) = search(&tail.text, asked.q.trim(), asked.level);
        return html! {
            @if tail.cut { p.note { "Looked through the last " (SEARCH_BYTES >> 20) " MiB." } }
            @if hidden > 0 { p.note { (hidden) " lines before these are not shown." } }
            @if lines.is_empty() { p.note { "No line is like that." } } @else { pre.log tabindex="0" { (lines) } }
        };
    }
    let follow = format!("{}/follow?stream={}", log.path(), asked.stream.as_str());
    html! {
        @if tail.cut { p.note { "The last " (TAIL_BYTES >> 10) " KiB; the download has all of it." } }
        pre.log #log tabindex="0" aria-label="Log" data-follow=(follow) data-offset=(tail.next_offset) data-live=(log.is_live(view)) { (tail.text) }
        p.note.bad #broken role="status" hidden {}
        @if tail.text.is_empty() { p.note { "Nothing has been written so far." } }
    }
}

/// All of it, as it is.
pub async fn download(
    view: View,
    Path((id, process)): Path<(String, String)>,
    Query(asked): Query<Asked>,
) -> Answer {
    let log = Log::find(&view, &id, &process, "/raw")?;
    let request = v1::ReadLogRequest { stream: asked.stream.proto().into(), ..Default::default() };
    let mut chunks = match log.read(&view, request) {
        Ok(chunks) => chunks,
        Err(error) => return Ok(failure(&view, "The log cannot be read", &error)),
    };
    // An error is told as one only before the first byte.
    let first = match tokio::time::timeout(PATIENCE, chunks.recv()).await {
        Ok(Some(Ok(chunk))) => Some(chunk),
        Ok(None) => None,
        Ok(Some(Err(error))) => return Ok(failure(&view, "The log cannot be read", &error)),
        Err(_) => {
            let late = "the worker has not sent its log in time\n";
            return Ok((StatusCode::GATEWAY_TIMEOUT, late).into_response());
        }
    };
    let rest = ReceiverStream::new(chunks);
    let pieces =
        tokio_stream::iter(first.map(Ok)).chain(rest).map(|chunk| chunk.map(|c| Bytes::from(c.data)));
    let name = format!("{}-{}.{}", log.app.id, log.process.name(), asked.stream.as_str());
    let headers = [
        (header::CONTENT_TYPE, "text/plain; charset=utf-8".to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}.txt\"")),
    ];
    Ok((headers, Body::from_stream(pieces)).into_response())
}

/// What comes from `offset` on, until the process has ended.
pub async fn follow(
    State(context): State<WebContext>,
    view: View,
    Path((id, process)): Path<(String, String)>,
    Query(asked): Query<Asked>,
    Extension(slots): Extension<Slots>,
) -> Answer {
    let log = Log::find(&view, &id, &process, "/follow")?;
    let permit = slots.take()?;
    let request = v1::ReadLogRequest {
        stream: asked.stream.proto().into(),
        offset: asked.offset,
        follow: true,
        ..Default::default()
    };
    let mut chunks = match log.read(&view, request) {
        Ok(chunks) => chunks,
        Err(error) => return Ok(failure(&view, "The log cannot be followed", &error)),
    };
    let (sender, receiver) = mpsc::channel::<Result<Event, Infallible>>(1);
    tokio::spawn(async move {
        let _permit = permit;
        let mut carried = Vec::new();
        loop {
            let chunk = tokio::select! {
                () = context.stopping.cancelled() => return,
                () = sender.closed() => return,
                chunk = chunks.recv() => chunk,
            };
            let Some(chunk) = chunk else {
                let end = Event::default().event("end").data("{}");
                drop(sender.send(Ok(end)).await);
                return;
            };
            let chunk = match chunk {
                Ok(chunk) => chunk,
                // The reader shows why, and tries again from where it is.
                Err(error) => {
                    let (why, _) = split_hint(error.message());
                    let event = Event::default().event("failed").data(json!({ "why": why }).to_string());
                    drop(sender.send(Ok(event)).await);
                    return;
                }
            };
            carried.extend(chunk.data);
            let whole = whole_characters(&carried);
            let text = shown(carried.get(..whole).unwrap_or_default());
            carried.drain(..whole);
            let next = chunk.next_offset.saturating_sub(carried.len() as u64);
            let event =
                Event::default().event("text").data(json!({ "text": text, "next": next }).to_string());
            if sender.send(Ok(event)).await.is_err() {
                return;
            }
        }
    });
    // A log may be silent for longer than the port keeps a silent connection.
    Ok(Sse::new(ReceiverStream::new(receiver)).keep_alive(KeepAlive::default()).into_response())
}

/// How many bytes make whole characters: a chunk may end in the middle of one.
pub fn whole_characters(bytes: &[u8]) -> usize {
    match std::str::from_utf8(bytes) {
        Err(error) if error.error_len().is_none() => error.valid_up_to(),
        _ => bytes.len(),
    }
}
