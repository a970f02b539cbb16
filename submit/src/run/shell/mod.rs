//! `submit sql`: reads statements, has a driver run them, and shows their progress and results.

mod completion;
mod editor;
mod statements;

use super::driver::Driver;
use super::submission::submit;
use super::{Interrupts, Run, local, next_redraw, outcome, remote_driver, report_sight};
use crate::display::duration;
use crate::exit::{Exit, Failure};
use crate::master::Sight;
use crate::output::{Output, Reporter, Stream};
use crate::progress::is_final;
use editor::Editor;
use firesteel_common::shell::{Answer, Request, Tables};
use firesteel_proto::v1::ApplicationStatus;
use std::io;
use std::time::Instant;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::net::UnixStream;
use tokio::sync::mpsc;

pub async fn run(run: &Run, reporter: &mut Reporter, interrupts: &mut Interrupts) -> Result<Exit, Failure> {
    let pair = || {
        let (ours, theirs) = std::os::unix::net::UnixStream::pair()?;
        ours.set_nonblocking(true)?;
        Ok((UnixStream::from_std(ours)?, theirs))
    };
    let (socket, theirs) = pair().map_err(|error| local("cannot make a socket for the driver", &error))?;
    let (mut driver, relayed) = match run.has_remote_driver() {
        true => (None, Some(theirs)),
        false => (Some(Driver::spawn(run, std::os::fd::OwnedFd::from(theirs).into(), false)?), None),
    };
    let submitted = super::client::uninterrupted(run, interrupts, submit(run, reporter)).await?;
    if let Some(driver) = &mut driver {
        driver.launch(run, &submitted).await?;
    }
    if let Some(theirs) = relayed {
        let theirs = theirs.set_nonblocking(true).and_then(|()| UnixStream::from_std(theirs))?;
        let cluster = run.cluster("a driver on a worker")?.clone();
        tokio::task::spawn_local(remote_driver::relay(
            cluster,
            submitted.application_id.clone(),
            theirs,
            true,
        ));
    }
    let id = submitted.application_id;
    let place = if submitted.ui_url.is_empty() { &run.master } else { &submitted.ui_url };
    reporter.note(&format!("{id}, {place}\nA statement ends with a semicolon; help says more."));
    let (sender, sights) = mpsc::channel(16);
    run.watch(&id, driver.as_ref(), sender);
    let shell = Shell { driver: BufReader::new(socket).lines(), sights, unseen: None, reporter, interrupts };
    // The driver ends its application when the socket closes.
    let ended = shell.converse().await;
    reporter.clear();
    let has_left = match &mut driver {
        Some(driver) => driver.leave().await.is_some_and(|end| end.is_success()),
        None => has_ended(run, &id).await,
    };
    if !has_left {
        drop(run.kill(&id, false).await);
    }
    ended
}

/// Gives a driver on a worker the time to end its application.
async fn has_ended(run: &Run, id: &str) -> bool {
    let (sender, mut sights) = mpsc::channel(16);
    run.watch(id, None, sender);
    let ended = async {
        while let Some(sight) = sights.recv().await {
            if matches!(sight, Sight::Status(status) if is_final(&status)) {
                return true;
            }
        }
        false
    };
    tokio::time::timeout(std::time::Duration::from_secs(5), ended).await.unwrap_or(false)
}

struct Shell<'a> {
    driver: Lines<BufReader<UnixStream>>,
    sights: mpsc::Receiver<Sight>,
    /// The newest status that came while the user typed.
    unseen: Option<Box<ApplicationStatus>>,
    reporter: &'a mut Reporter,
    interrupts: &'a mut Interrupts,
}

impl Shell<'_> {
    async fn converse(mut self) -> Result<Exit, Failure> {
        let mut editor = Editor::start().map_err(|error| local("cannot use the terminal", &error))?;
        let mut tables = Tables::new();
        loop {
            editor.prompt(tables);
            let typed = loop {
                tokio::select! {
                    typed = editor.typed() => break typed,
                    Some(sight) = self.sights.recv() => match sight {
                        Sight::Status(status) if is_final(&status) => return outcome(&status),
                        Sight::Status(status) => self.unseen = Some(status),
                        _ => {}
                    },
                    _ = self.interrupts.terminate.recv() => return Err(Failure::quiet(Exit::Interrupted)),
                    _ = self.interrupts.hangup.recv() => return Err(Failure::quiet(Exit::Interrupted)),
                    _ = self.interrupts.interrupt.recv() => {}
                }
            };
            let Some(text) = typed else { return Ok(Exit::Success) };
            tables = self.execute(text).await?;
        }
    }

    /// A statement that fails is reported; only the end of the application is an error here.
    async fn execute(&mut self, text: String) -> Result<Tables, Failure> {
        let started = Instant::now();
        self.reporter.restart(started);
        if let Some(status) = self.unseen.take() {
            self.reporter.update(&status);
        }
        self.send(&Request::Run(text)).await;
        let mut output = Some(Output::new(Stream::Stdout, self.reporter.bar()));
        loop {
            tokio::select! {
                line = self.driver.next_line() => match line.ok().flatten().and_then(|line| serde_json::from_str(&line).ok()) {
                    Some(Answer::Output(text)) => if let Some(output) = &mut output { output.write(text.as_bytes()).await? },
                    Some(Answer::Done { error, notices, tables }) => {
                        self.reporter.clear();
                        self.reporter.notices(&notices);
                        match error {
                            Some(error) => Failure::new(Exit::ApplicationFailed, error).report(),
                            None => self.reporter.note(&duration(started.elapsed())),
                        }
                        return Ok(tables);
                    }
                    None => return Err(self.why_gone().await),
                },
                Some(sight) = self.sights.recv() => {
                    if let Some(status) = report_sight(sight, self.reporter)?.filter(|status| is_final(status)) {
                        outcome(&status)?;
                    }
                }
                _ = self.interrupts.interrupt.recv() => match output.take() {
                    Some(_) => self.send(&Request::Cancel).await,
                    // The second Ctrl-C is for a driver that does not hear the first.
                    None => return Err(Failure::quiet(Exit::Interrupted)),
                },
                _ = self.interrupts.terminate.recv() => return Err(Failure::quiet(Exit::Interrupted)),
                _ = self.interrupts.hangup.recv() => return Err(Failure::quiet(Exit::Interrupted)),
                () = next_redraw(self.reporter) => self.reporter.redraw(),
            }
        }
    }

    /// A driver that cannot be written to has ended, which the next read tells.
    async fn send(&mut self, request: &Request) {
        let line = serde_json::to_string(request).unwrap_or_default() + "\n";
        let _: io::Result<()> = self.driver.get_mut().write_all(line.as_bytes()).await;
    }

    async fn why_gone(&mut self) -> Failure {
        let told = async {
            loop {
                match self.sights.recv().await? {
                    Sight::Status(status) if is_final(&status) => return outcome(&status).err(),
                    _ => {}
                }
            }
        };
        let told = tokio::time::timeout(std::time::Duration::from_secs(2), told).await.ok().flatten();
        told.unwrap_or_else(|| {
            Failure::new(Exit::ApplicationFailed, "the driver has ended").hint("submit -v sql shows its log")
        })
    }
}
