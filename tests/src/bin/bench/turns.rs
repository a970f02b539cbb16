//! Scripts that run side by side and take turns, query by query, so that a machine whose pace changes is the same for all of them.
//!
//! Before each query and after the last, a script asks its [`Gate`] for a file over HTTP; the answer is held back until its turn. That
//! needs nothing of the programs but tables over HTTP, so any build can take part.

use crate::clocks::Clocks;
use firesteel_tests::cluster::Run;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc::{Receiver, Sender, channel};

/// `--conf` of a script that waits at a gate, as long as the others' queries take.
pub const PATIENCE: &str = "firesteel.store.read_timeout=1h";

enum Event {
    Arrived(Request),
    Ended(Run),
}

/// For `/TURN.csv`.
struct Request {
    turn: usize,
    is_head: bool,
    stream: TcpStream,
}

impl Request {
    fn read(stream: TcpStream) -> Option<Self> {
        let lines: Vec<String> =
            BufReader::new(&stream).lines().map_while(Result::ok).take_while(|l| !l.is_empty()).collect();
        let (method, path) = lines.first()?.split_once(" /")?;
        Some(Self { turn: path.split_once('.')?.0.parse().ok()?, is_head: method == "HEAD", stream })
    }

    fn answer(mut self) {
        let body = if self.is_head { "" } else { "n\n" };
        let answer = format!("HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{body}");
        // A script that has gone is noticed by its end.
        let _ = self.stream.write_all(answer.as_bytes());
    }
}

/// Where one script at a time waits for its turns.
pub struct Gate {
    pub url: String,
    /// The script's processes, and those that work for it, run under this directory.
    dir: PathBuf,
    sender: Sender<Event>,
    events: Receiver<Event>,
}

impl Gate {
    pub fn open(dir: &Path) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let (sender, events) = channel();
        let arrivals = sender.clone();
        std::thread::spawn(move || {
            let mut requests = listener.incoming().flatten().filter_map(Request::read);
            requests.try_for_each(|request| arrivals.send(Event::Arrived(request)).ok())
        });
        Self { url, dir: dir.to_owned(), sender, events }
    }

    /// The statement with which an SQL script waits.
    pub fn statement(&self, turn: usize) -> String {
        format!(
            "CREATE TEMPORARY VIEW turn_{turn} (n INT) USING csv OPTIONS (path '{}/{turn}.csv');\n",
            self.url
        )
    }

    /// The script's request for this turn, or its end. Those for earlier turns are answered meanwhile.
    fn next(&self, turn: usize) -> Event {
        loop {
            match self.events.recv().expect("the gate holds a sender") {
                Event::Arrived(request) if request.turn < turn => request.answer(),
                event => return event,
            }
        }
    }

    fn arrival(&self, turn: usize) -> Request {
        match self.next(turn) {
            Event::Arrived(request) => request,
            Event::Ended(run) => panic!("a script ended before its turn {turn}: {}", run.stderr),
        }
    }
}

/// A script that has run.
pub struct Finished {
    pub run: Run,
    /// Of each query, from its turn to the next one's: what is cleared up behind it counts.
    pub processor_millis: Vec<f64>,
}

/// A script that stands at its gate.
struct Waiting<'a> {
    gate: &'a Gate,
    request: Option<Request>,
    clocks: Clocks,
    readings: Vec<f64>,
    /// Round 0 is not, so a worker may be killed in it.
    is_timed: bool,
}

impl<'a> Waiting<'a> {
    fn start(gate: &'a Gate, mut command: Command, is_timed: bool) -> Self {
        let sender = gate.sender.clone();
        std::thread::spawn(move || {
            let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
            sender.send(Event::Ended(Run::of(output))).ok()
        });
        let request = Some(gate.arrival(0));
        Self { gate, request, clocks: Clocks::under(&gate.dir), readings: Vec::new(), is_timed }
    }

    fn go_on(&mut self) {
        let millis = self.clocks.millis().or((!self.is_timed).then_some(f64::NAN));
        self.readings.push(millis.expect("no process ends between two queries"));
        self.request.take().expect("it waits").answer();
    }

    fn finish(mut self) -> Finished {
        self.go_on();
        let Event::Ended(run) = self.gate.next(usize::MAX) else { panic!("a turn behind the last") };
        assert_eq!(run.code, 0, "{}", run.stderr);
        Finished { run, processor_millis: self.readings.windows(2).map(|pair| pair[1] - pair[0]).collect() }
    }
}

/// Runs scripts of so many queries each. Who goes first changes from query to query, and from round to round.
pub fn take(scripts: Vec<(&Gate, Command)>, queries: usize, round: usize) -> Vec<Finished> {
    let mut all: Vec<Waiting> =
        scripts.into_iter().map(|(gate, command)| Waiting::start(gate, command, round > 0)).collect();
    for turn in 0..queries {
        for at in order(all.len(), turn + round) {
            all[at].go_on();
            all[at].request = Some(all[at].gate.arrival(turn + 1));
        }
    }
    all.into_iter().map(Waiting::finish).collect()
}

/// Forwards and backwards in turns.
pub fn order(count: usize, turn: usize) -> impl Iterator<Item = usize> {
    (0..count).map(move |at| if turn.is_multiple_of(2) { at } else { count - 1 - at })
}
