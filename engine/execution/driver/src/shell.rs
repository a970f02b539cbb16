//! The driver of `submit sql`: runs statements as they are typed, and gives its executors back while nobody types.

use crate::output::ResultWriter;
use crate::{Attached, DriverError};
use firesteel_common::DriverLaunch;
use firesteel_common::settings::{DYNAMIC, SHELL_IDLE_SECONDS};
use firesteel_common::shell::{Answer, Request, Tables};
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::mpsc;

const CANCELLED: &str = "cancelled";

/// The way to the shell. What is written to it appears as a result.
#[derive(Clone)]
pub struct Terminal(Arc<Mutex<Option<Arc<File>>>>);

impl Terminal {
    fn send(&self, answer: &Answer) -> io::Result<()> {
        let mut line = serde_json::to_vec(answer)?;
        line.push(b'\n');
        let mut socket = firesteel_runtime::panics::lock(&self.0);
        socket.as_mut().ok_or(io::ErrorKind::BrokenPipe)?.write_all(&line)?;
        // A cancelled statement's thread may still have rows: they must not show among the next one's.
        if matches!(answer, Answer::Done { .. }) {
            *socket = None;
        }
        Ok(())
    }
}

impl Write for Terminal {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        self.send(&Answer::Output(String::from_utf8_lossy(text).into_owned())).map(|()| text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Returns when the shell is left. `run` is dropped to cancel it; `settle` follows each run, and says which tables there are.
pub async fn serve(
    launch: &DriverLaunch,
    attached: &Attached,
    socket: File,
    mut run: impl AsyncFnMut(String, ResultWriter<BufWriter<Terminal>>) -> Result<(), DriverError>,
    settle: impl AsyncFn() -> Tables,
) -> Result<(), DriverError> {
    let idle = Duration::from_secs(
        SHELL_IDLE_SECONDS.read(&launch.conf).map_err(firesteel_runtime::settings::InvalidSetting::from)?,
    );
    let is_dynamic = DYNAMIC.read(&launch.conf) == Ok(true);
    let socket = Arc::new(socket);
    let (mut requests, mut given_back) = (requests(Arc::clone(&socket)), None);
    loop {
        let text = tokio::select! {
            biased;
            request = requests.recv() => match request {
                Some(Request::Run(text)) => text,
                Some(Request::Cancel) => continue,
                None => return Ok(()),
            },
            () = tokio::time::sleep(idle), if given_back.is_none() && !is_dynamic => {
                given_back = attached.give_executors_back();
                continue;
            }
        };
        let terminal = Terminal(Arc::new(Mutex::new(Some(Arc::clone(&socket)))));
        let running = async {
            if let Some(executors) = given_back.take() {
                attached.ask_for_executors(executors).await;
            }
            run(
                text,
                ResultWriter::new(BufWriter::with_capacity(64 << 10, terminal.clone()), launch.output)
                    .eager(),
            )
            .await
        };
        let error = tokio::select! {
            outcome = running => outcome.err().map(|error| error.to_string()),
            _ = requests.recv() => Some(CANCELLED.to_owned()),
        };
        attached.board.end_running_jobs(CANCELLED);
        terminal
            .send(&Answer::Done { error, notices: attached.board.notices(), tables: settle().await })
            .map_err(DriverError::Shell)?;
    }
}

fn requests(socket: Arc<File>) -> mpsc::UnboundedReceiver<Request> {
    let (sender, requests) = mpsc::unbounded_channel();
    std::thread::spawn(move || {
        let mut read =
            BufReader::new(socket).lines().map_while(|line| serde_json::from_str(&line.ok()?).ok());
        read.try_for_each(|request| sender.send(request))
    });
    requests
}
