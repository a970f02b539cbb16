//! Client mode: the driver is our child, and ends with us.

use super::driver::Driver;
use super::kill_on_exit::{Watchdog, is_airflows_task};
use super::submission::{repetition_hint, submit};
use super::{
    Interrupts, Manager, Run, end_verb, next_redraw, outcome, presence, remote_driver, report_sight,
    sleep_until,
};
use crate::exit::{Exit, Failure};
use crate::master::{Sight, client as client_of};
use crate::output::{Output, Reporter, Stream, stdout_reader_is_gone};
use crate::progress::is_final;
use firesteel_common::ProcessEnd;
use firesteel_proto::v1::{
    ApplicationState, ApplicationStatus, DriverHello, ReportDriverEndRequest, SubmitApplicationResponse,
};
use rustix::termios;
use std::io::IsTerminal;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::process::ChildStdout;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

/// How long the master may take to confirm the end of a driver that has ended.
const CONFIRM_PATIENCE: Duration = Duration::from_secs(10);
/// The same for a program that has succeeded: masters that never hear of it call it failed, and somebody may run it again.
const SUCCESS_PATIENCE: Duration = Duration::from_secs(300);

pub async fn run(run: &Run, reporter: &mut Reporter, interrupts: &mut Interrupts) -> Result<Exit, Failure> {
    let terminal =
        termios::tcgetattr(std::io::stdin()).ok().filter(|_| run.settings.spec.kind.is_interactive());
    let (driver, result) = match run.settings.spec.kind.reports_result() {
        true => run_script(run, reporter, interrupts).await,
        false => run_program(run, reporter, interrupts).await,
    };
    // However it ended: no process stays.
    if let Some(mut driver) = driver {
        driver.kill().await;
    }
    // A shell that was killed at its prompt has left the terminal without echo.
    if let Some(modes) = terminal.filter(|_| result.is_err()) {
        let _ = termios::tcsetattr(std::io::stdin(), termios::OptionalActions::Now, &modes);
    }
    reporter.clear();
    result
}

async fn run_script(
    run: &Run,
    reporter: &mut Reporter,
    interrupts: &mut Interrupts,
) -> (Option<Driver>, Result<Exit, Failure>) {
    // On a terminal results and the progress line share the screen, so they must pass through one hand.
    let capture = reporter.is_live() && std::io::stdout().is_terminal();
    let mut driver = match Driver::spawn(run, std::process::Stdio::null(), capture) {
        Ok(driver) => driver,
        Err(failure) => return (None, Err(failure)),
    };
    let launch = async {
        let submitted = submit(run, reporter).await?;
        driver.launch(run, &submitted).await?;
        Ok(submitted)
    };
    let result = match uninterrupted(run, interrupts, launch).await {
        Ok(submitted) => attend(run, &submitted, &mut driver, reporter, interrupts).await,
        Err(failure) => Err(failure),
    };
    (Some(driver), result)
}

async fn run_program(
    run: &Run,
    reporter: &mut Reporter,
    interrupts: &mut Interrupts,
) -> (Option<Driver>, Result<Exit, Failure>) {
    let submitted = match uninterrupted(run, interrupts, submit(run, reporter)).await {
        Ok(submitted) => submitted,
        Err(failure) => return (None, Err(failure)),
    };
    interrupts.ignores_interrupt = run.settings.spec.kind.is_interactive();
    let mut driver = match Driver::spawn_program(run, &submitted) {
        Ok(driver) => driver,
        Err(failure) => {
            // Nobody else can tell the master; the failure itself matters more than whether it hears of it.
            let end = ProcessEnd::LaunchFailed { reason: failure.message.clone() };
            drop(tokio::time::timeout(CONFIRM_PATIENCE, tell_end(run, &submitted, &end)).await);
            return (None, Err(failure));
        }
    };
    let hello = DriverHello {
        application_id: submitted.application_id.clone(),
        token: submitted.token.clone(),
        executors: None,
    };
    let mut stderr = None;
    let presence = match &run.manager {
        Manager::Cluster(cluster) if run.has_remote_driver() => {
            stderr = Some(tokio::task::spawn_local(remote_driver::show_stderr(
                cluster.clone(),
                hello.application_id,
            )));
            None
        }
        Manager::Cluster(cluster) => Some(tokio::spawn(presence::keep(cluster.clone(), hello))),
        Manager::Local(_) => None,
    };
    let result = attend(run, &submitted, &mut driver, reporter, interrupts).await;
    if let Some(stderr) = stderr {
        drop(tokio::time::timeout(Duration::from_secs(1), stderr).await);
    }
    presence.iter().for_each(JoinHandle::abort);
    (Some(driver), result)
}

/// What has to be done before the application runs.
pub(super) async fn uninterrupted<T>(
    run: &Run,
    interrupts: &mut Interrupts,
    setup: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    tokio::select! {
        done = setup => done,
        () = interrupts.recv() => Err(Failure::new(Exit::Interrupted, "interrupted before the application had started")
            .hint(repetition_hint(&run.key))),
        () = sleep_until(run.deadline()) => Err(Failure::new(Exit::Timeout, "the master did not take the submission in time")
            .hint(repetition_hint(&run.key))),
    }
}

async fn attend(
    run: &Run,
    submitted: &SubmitApplicationResponse,
    driver: &mut Driver,
    reporter: &mut Reporter,
    interrupts: &mut Interrupts,
) -> Result<Exit, Failure> {
    run.announce(submitted, reporter);
    // Masters cannot tell a killed driver from one that is cut off, and would keep its executors for two minutes.
    let is_watched = matches!(run.manager, Manager::Cluster(_))
        && run.settings.kill_on_exit.unwrap_or_else(is_airflows_task);
    let watchdog = is_watched.then(|| Watchdog::start(run, &submitted.application_id)).transpose()?;
    let waited = wait(run, submitted, driver, reporter, interrupts).await;
    if let Some(watchdog) = watchdog {
        watchdog.dismiss();
    }
    match waited {
        Ok(end) => conclude(run, end, driver, reporter).await,
        Err(Stop::Failed(failure)) if failure.exit == Exit::BrokenPipe => {
            // Nobody reads the result: nobody needs the application.
            drop(run.kill(&submitted.application_id, false).await);
            driver.stop().await;
            Err(failure)
        }
        Err(Stop::Failed(failure)) => {
            driver.stop().await;
            Err(failure)
        }
        Err(stop @ (Stop::Interrupted | Stop::TimedOut)) => {
            reporter.clear();
            // Somebody who presses Ctrl-C again wants out now; the dying driver tells the master.
            let killed = tokio::select! {
                killed = run.kill(&submitted.application_id, matches!(stop, Stop::TimedOut)) => killed,
                () = interrupts.recv() => return Err(Failure::quiet(Exit::Interrupted)),
            };
            tokio::select! {
                () = driver.stop() => {}
                () = interrupts.recv() => {}
            }
            if matches!(stop, Stop::TimedOut) {
                return Err(run.timeout_failure(&submitted.application_id, killed));
            }
            match killed {
                Ok(()) => reporter.note(&format!("interrupted: {} was killed", submitted.application_id)),
                Err(failure) => reporter.note(&format!("interrupted; {}", failure.message)),
            }
            Err(Failure::quiet(Exit::Interrupted))
        }
    }
}

/// Both ends of one application: what the master says, and how our child ended.
struct End {
    status: Option<Box<ApplicationStatus>>,
    /// How the driver ended, when that was before the master knew of an end.
    sudden: Option<Sudden>,
}

struct Sudden {
    end: ProcessEnd,
    /// What the master made of it; see [`tell_end`].
    report: JoinHandle<Option<bool>>,
}

enum Stop {
    Interrupted,
    TimedOut,
    Failed(Failure),
}

impl From<Failure> for Stop {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

async fn wait(
    run: &Run,
    submitted: &SubmitApplicationResponse,
    driver: &mut Driver,
    reporter: &mut Reporter,
    interrupts: &mut Interrupts,
) -> Result<End, Stop> {
    let (sender, mut sights) = mpsc::channel(16);
    let watching = run.watch(&submitted.application_id, Some(driver), sender);
    let mut copying =
        driver.stdout().map(|stdout| Box::pin(copy(stdout, Output::new(Stream::Stdout, reporter.bar()))));
    let mut sudden: Option<Sudden> = None;
    let (mut confirm_until, mut note_at) = (None, None);
    let mut status = None;
    // A driver that ends before its application is reported to the master, which then ends the application.
    while status.is_none() || copying.is_some() {
        tokio::select! {
            sight = sights.recv(), if status.is_none() => match sight {
                // Lines about executors and statements would land in the middle of what is typed.
                Some(Sight::Status(seen)) if run.settings.spec.kind.is_interactive() => status = Some(seen).filter(|seen| is_final(seen)),
                Some(sight) => status = report_sight(sight, reporter)?.filter(|status| is_final(status)),
                None => return Err(Failure::new(Exit::Unreachable, "the master stopped telling about the application").into()),
            },
            end = driver.wait(), if sudden.is_none() && status.is_none() => {
                let end = end?;
                // In the background: the final state comes by the watch.
                let report = tokio::task::spawn_local(tell_end(run, submitted, &end));
                let is_result = end.is_success() && !run.settings.spec.kind.reports_result();
                confirm_until = Some(tokio::time::Instant::now() + if is_result { SUCCESS_PATIENCE } else { CONFIRM_PATIENCE });
                note_at = is_result.then(|| tokio::time::Instant::now() + CONFIRM_PATIENCE);
                sudden = Some(Sudden { end, report });
            }
            copied = async { match &mut copying { Some(copying) => copying.await, None => std::future::pending().await } } => {
                copying = None;
                copied?;
            }
            // The master is away: what the driver said by its exit code must do.
            () = sleep_until(confirm_until), if status.is_none() => break,
            () = sleep_until(note_at), if status.is_none() => {
                note_at = None;
                let patience = crate::display::duration(SUCCESS_PATIENCE);
                reporter.note(&format!("the program has finished; waiting up to {patience} for a master to record it (Ctrl-C leaves)"));
            }
            () = interrupts.recv() => match sudden.is_some() && copying.is_none() {
                true => break,
                false => return Err(Stop::Interrupted),
            },
            () = sleep_until(run.deadline()) => match sudden.is_some() && copying.is_none() {
                true => break,
                false => return Err(Stop::TimedOut),
            },
            () = next_redraw(reporter) => reporter.redraw(),
        }
    }
    watching.abort();
    Ok(End { status, sudden })
}

/// Says how the driver ended. That ends the application, unless the driver has told its result itself: then its word came first. Which of
/// the two it was is the answer, if that is known.
fn tell_end(
    run: &Run,
    submitted: &SubmitApplicationResponse,
    end: &ProcessEnd,
) -> impl Future<Output = Option<bool>> + use<> {
    let request = ReportDriverEndRequest {
        application_id: submitted.application_id.clone(),
        token: submitted.token.clone(),
        end: Some(end.into()),
    };
    let cluster = match &run.manager {
        Manager::Cluster(cluster) => Some(cluster.clone()),
        Manager::Local(local) => {
            local.driver_ended(&run.settings.spec, end);
            None
        }
    };
    let (has_remote_driver, was_killed) =
        (run.has_remote_driver(), matches!(end, ProcessEnd::Signaled { .. }));
    async move {
        let cluster = cluster?;
        // Our child has told the driver on the worker, unless it was killed.
        if has_remote_driver {
            if was_killed {
                drop(super::kill_on(&cluster, &request.application_id, false).await);
            }
            return None;
        }
        let report = async |leader| client_of(&leader).report_driver_end(request.clone()).await;
        // An attempt whose answer was lost may have been the one that ended it.
        let mut is_first = true;
        let answer = cluster.insist(|_| is_first = false, report).await.ok()?.into_inner();
        answer.was_the_end.filter(|_| is_first)
    }
}

async fn copy(mut stdout: ChildStdout, mut output: Output) -> Result<(), Failure> {
    let mut buffer = vec![0; 64 << 10];
    loop {
        let n = stdout.read(&mut buffer).await?;
        if n == 0 {
            return Ok(output.finish().await?);
        }
        output.write(&buffer[..n]).await?;
    }
}

async fn conclude(
    run: &Run,
    end: End,
    driver: &mut Driver,
    reporter: &mut Reporter,
) -> Result<Exit, Failure> {
    let reports_result = run.settings.spec.kind.reports_result();
    let ended = match &end.sudden {
        Some(sudden) => Some(sudden.end.clone()),
        // The engine hears of the application's end itself.
        None if reports_result => driver.leave().await,
        None => {
            driver.stop().await;
            None
        }
    };
    let failed = end.status.as_ref().is_none_or(|status| status.state() != ApplicationState::Finished);
    if failed && stdout_reader_is_gone() {
        return Err(Failure::quiet(Exit::BrokenPipe));
    }
    let Some(status) = end.status else {
        reporter.clear();
        return match ended {
            Some(end) if end.is_success() => {
                reporter.note("finished, but the master is not there to confirm it");
                Ok(Exit::Success)
            }
            Some(end) => Err(died(run, &end, driver, reporter).await),
            None => Err(Failure::new(Exit::ApplicationFailed, "the driver's end was not seen")),
        };
    };
    if !run.is_embedded() {
        reporter.end(end_verb(&status));
    }
    match (end.sudden, outcome(&status)) {
        (Some(sudden), Err(failure)) if status.state() != ApplicationState::Killed => {
            if reports_result && !ended_by(sudden.report, &status).await {
                return Err(failure);
            }
            // This process saw the end, and only the master knows a script's exception.
            let seen = died(run, &sudden.end, driver, reporter).await;
            let exception =
                failure.message.strip_prefix(&format!("the program {}", sudden.end)).unwrap_or_default();
            Err(Failure { message: format!("{}{exception}", seen.message), hint: failure.hint, ..seen })
        }
        (_, outcome) => outcome,
    }
}

/// Whether the application failed by this report of its driver's end, and not by what the driver had told before.
async fn ended_by(report: JoinHandle<Option<bool>>, status: &ApplicationStatus) -> bool {
    let answer = tokio::time::timeout(Duration::from_secs(1), report).await.ok().and_then(Result::ok);
    answer.flatten().or(status.driver_silent).unwrap_or(false)
}

/// A driver that ended without telling the master why.
async fn died(run: &Run, end: &ProcessEnd, driver: &mut Driver, reporter: &Reporter) -> Failure {
    let words = driver.last_words().await;
    if !words.is_empty() {
        reporter.note("the driver's last lines:");
        for line in words {
            reporter.note(&format!("  {line}"));
        }
    }
    let exit = match end.shell_code() {
        Some(code) if !run.settings.spec.kind.reports_result() => Exit::of_program(code),
        _ => Exit::ApplicationFailed,
    };
    Failure::new(exit, format!("the {} {end}", run.settings.spec.kind.subject()))
}
