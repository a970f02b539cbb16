//! `submit status ID`

use super::list::{age, run_time};
use super::{current, table};
use crate::cli::ListFormat;
use crate::display::{between, count, lines, now_ms, one_line, shorten};
use crate::exit::{Exit, Failure};
use crate::master::{Cluster, Sight, watch as follow};
use crate::output::print;
use crate::progress::{executor_counts, state_name};
use crate::run::{STILL_RUNNING, may_still_run};
use firesteel_common::Resources;
use firesteel_proto::json;
use firesteel_proto::progress::{done, statement_number};
use firesteel_proto::v1::{ApplicationState, ApplicationStatus, DeployMode, ExecutorInfo, JobProgress};
use std::io::IsTerminal;
use tokio::sync::mpsc;

pub async fn run(cluster: &Cluster, id: &str, format: ListFormat) -> Result<Exit, Failure> {
    show(&current(cluster, id).await?, format)?;
    Ok(Exit::Success)
}

fn show(status: &ApplicationStatus, format: ListFormat) -> Result<(), Failure> {
    print(&match format {
        ListFormat::Json => format!("{:#}\n", json::application(status)),
        ListFormat::Jsonl => format!("{}\n", json::application(status)),
        ListFormat::Table | ListFormat::Wide => render(status, now_ms()),
    })
}

/// Shows the status at once and with every change, until the application has ended.
pub async fn watch(cluster: &Cluster, id: &str, format: ListFormat) -> Result<Exit, Failure> {
    let id = current(cluster, id).await?.application_id;
    let (sender, mut sights) = mpsc::channel(4);
    tokio::spawn(follow(cluster.clone(), id, sender));
    let mut first = true;
    while let Some(sight) = sights.recv().await {
        match sight {
            Sight::Status(status) => {
                let for_people = matches!(format, ListFormat::Table | ListFormat::Wide);
                if for_people && std::io::stdout().is_terminal() {
                    // Home, and nothing below it: the last picture stays when it ends.
                    print("\x1b[H\x1b[J")?;
                } else if for_people && !first {
                    print("\n")?;
                }
                first = false;
                show(&status, format)?;
            }
            Sight::Refused(failure) => return Err(failure),
            Sight::Lost(_) | Sight::Back => {}
        }
    }
    Ok(Exit::Success)
}

/// One answer to one question.
pub async fn why(cluster: &Cluster, id: &str, format: ListFormat) -> Result<Exit, Failure> {
    let status = current(cluster, id).await?;
    match format {
        ListFormat::Table | ListFormat::Wide => print(&format!("{}\n", reason(&status)))?,
        ListFormat::Json | ListFormat::Jsonl => show(&status, format)?,
    }
    Ok(Exit::Success)
}

fn reason(status: &ApplicationStatus) -> String {
    let id = one_line(&status.application_id);
    let message = lines(&status.message);
    let message = message.trim();
    match status.state() {
        ApplicationState::Waiting if message.is_empty() => {
            format!("{id} waits: its next grant is under way.")
        }
        ApplicationState::Waiting => {
            // The master's own words begin so.
            format!("{id} waits. {}", message.strip_prefix("Waiting, ").unwrap_or(message))
        }
        ApplicationState::Running => {
            let (running, target) = (executor_counts(status).0, status.executor_target);
            let more = match message {
                "" if running < target.into() => "; more are granted as soon as there is room.".to_owned(),
                "" => ".".to_owned(),
                // The master's own words begin with the numbers, too.
                why => format!(". {}", why.split_once(" granted. ").map_or(why, |(_, why)| why)),
            };
            match target {
                0 => format!("{id} runs and needs no executors{more}"),
                _ => format!("{id} runs on {running} of {target} executors{more}"),
            }
        }
        ApplicationState::Finished => format!("{id} finished."),
        _ if may_still_run(status) => format!("{id} is FAILED: {message}; {STILL_RUNNING}"),
        state => {
            let how = if message.is_empty() { "nobody has said why" } else { message };
            format!("{id} is {}: {how}", state_name(state))
        }
    }
}

fn render(status: &ApplicationStatus, now_ms: u64) -> String {
    let spec = status.spec.clone().unwrap_or_default();
    let mut text = String::new();
    let mut field = |name: &str, value: String| {
        if !value.is_empty() {
            // Further lines of a value stand under its first one.
            let value = value.replace('\n', "\n            ");
            text += &format!("{name:<11} {value}\n");
        }
    };
    field("id", one_line(&status.application_id));
    field("name", one_line(&spec.name));
    field("user", one_line(&spec.user));
    field("state", state_name(status.state()).to_owned());
    let position = (status.queue_position > 0).then(|| format!("position {}", status.queue_position));
    let queue = Some(one_line(&status.queue)).filter(|name| !name.is_empty());
    field("queue", queue.into_iter().chain(position).collect::<Vec<_>>().join(", "));
    field("message", lines(&status.message));
    match &spec.program {
        Some(program) => {
            field("program", one_line(&program.name));
            field("arguments", one_line(&program.arguments.join(" ")));
        }
        None => field("script", one_line(&spec.resource)),
    }
    field("engine", if json::engine(&spec) == "spark" { "Apache Spark" } else { "" }.to_owned());
    field("exit code", status.exit_code.map(|code| code.to_string()).unwrap_or_default());
    let supervised = if spec.supervise { ", supervised" } else { "" };
    field(
        "deploy mode",
        match spec.deploy_mode() {
            DeployMode::Cluster if status.driver.is_empty() => format!("cluster{supervised}"),
            DeployMode::Cluster => {
                let (driver, worker) = (one_line(&status.driver), one_line(&status.driver_worker_id));
                format!("cluster{supervised}, {driver} on {worker}")
            }
            DeployMode::Client => "client".to_owned(),
            DeployMode::Unspecified => String::new(),
        },
    );
    field("submitted", age(status.submitted_ms, now_ms));
    field("run time", run_time(status, now_ms));
    let each = spec.executor.map(|each| format!(", each {}", Resources::from(each))).unwrap_or_default();
    if status.executor_target > 0 {
        let running = executor_counts(status).0;
        field("executors", format!("{running} of {}{each}", status.executor_target));
    }
    for job in status.progress.iter().flat_map(|progress| &progress.jobs) {
        if job.forecast.is_some() && status.state() == ApplicationState::Running {
            field(
                "progress",
                crate::progress::running_job(format!("statement {}", statement_number(job.id)), job)
                    .join(" · "),
            );
        }
    }
    let usage = || status.executors.iter().filter_map(|executor| executor.usage);
    if let Some(peak) = usage().map(|usage| usage.memory_peak_bytes).max() {
        let cpu_ms = usage().fold(0u64, |sum, usage| sum.saturating_add(usage.cpu_ms));
        field(
            "used",
            format!(
                "{} of CPU time; at most {} per executor",
                between(0, cpu_ms),
                firesteel_common::words::bytes(peak)
            ),
        );
    }
    field("page", one_line(&status.ui_url));
    if !status.executors.is_empty() {
        text.push('\n');
        let rows = status.executors.iter().map(|e| executor_row(e, now_ms)).collect();
        text +=
            &table(&["EXECUTOR", "STATE", "HOST", "CORES", "AGE", "MESSAGE"], &["EXECUTOR", "CORES"], rows);
    }
    if !status.progress_error.is_empty() {
        text.push('\n');
        text += &format!("no jobs: {}\n", lines(&status.progress_error));
    }
    let jobs = status.progress.as_ref().map_or(&[][..], |progress| &progress.jobs);
    if !jobs.is_empty() {
        text.push('\n');
        let rows = jobs.iter().map(|job| job_row(job, now_ms)).collect();
        let header = ["STATEMENT", "STATE", "TASKS", "ROWS", "TIME", "SQL", "ERROR"];
        text += &table(&header, &["STATEMENT", "TASKS", "ROWS", "TIME"], rows);
    }
    text
}

fn executor_row(executor: &ExecutorInfo, now_ms: u64) -> Vec<String> {
    let until = if executor.ended_ms == 0 { now_ms } else { executor.ended_ms };
    vec![
        executor.number.to_string(),
        json::executor_state(executor).to_owned(),
        one_line(&executor.host),
        executor.resources.map(|r| r.cores.to_string()).unwrap_or_default(),
        if executor.granted_ms == 0 { String::new() } else { between(executor.granted_ms, until) },
        shorten(&one_line(&executor.message), 80),
    ]
}

fn job_row(job: &JobProgress, now_ms: u64) -> Vec<String> {
    let (done, total) = done(job);
    let until = if job.ended_ms == 0 { now_ms } else { job.ended_ms };
    vec![
        statement_number(job.id).to_string(),
        json::task_state(job.state()).to_owned(),
        if total == 0 { String::new() } else { format!("{done}/{total}") },
        count(job.rows),
        if job.started_ms == 0 { String::new() } else { between(job.started_ms, until) },
        shorten(&one_line(&job.description), 50),
        shorten(&one_line(&job.error), 80),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use firesteel_proto::v1::{ApplicationSpec, ExecutorState, Progress, TaskState};

    #[test]
    fn a_reason_is_given_for_every_state() {
        let status = |state: ApplicationState, message: &str, executor_target| ApplicationStatus {
            application_id: "app-1".into(),
            state: state.into(),
            message: message.into(),
            executor_target,
            ..Default::default()
        };
        for (status, text) in [
            (status(ApplicationState::Waiting, "Needs 4 cores.", 1), "app-1 waits. Needs 4 cores."),
            (
                status(ApplicationState::Waiting, "Waiting, 1st in queue. Needs 4 cores.", 1),
                "app-1 waits. 1st in queue. Needs 4 cores.",
            ),
            (status(ApplicationState::Waiting, "", 1), "app-1 waits: its next grant is under way."),
            (status(ApplicationState::Running, "", 0), "app-1 runs and needs no executors."),
            (
                status(ApplicationState::Running, "", 2),
                "app-1 runs on 0 of 2 executors; more are granted as soon as there is room.",
            ),
            (
                status(ApplicationState::Running, "0 of 2 executors granted. No worker is alive.", 2),
                "app-1 runs on 0 of 2 executors. No worker is alive.",
            ),
            (status(ApplicationState::Finished, "", 2), "app-1 finished."),
            (status(ApplicationState::Failed, "x.sql:1: bad", 2), "app-1 is FAILED: x.sql:1: bad"),
            (status(ApplicationState::Killed, "", 2), "app-1 is KILLED: nobody has said why"),
        ] {
            assert_eq!(reason(&status), text);
        }

        let ended = |how: &str| status(ApplicationState::Failed, &format!("the driver's worker w1 {how}"), 2);
        assert!(reason(&ended("was lost")).ends_with(STILL_RUNNING));
        assert!(!reason(&ended("was stopped")).ends_with(STILL_RUNNING));
    }

    #[test]
    fn everything_known_is_shown_and_nothing_else() {
        let status = ApplicationStatus {
            application_id: "app-1".into(),
            spec: Some(ApplicationSpec {
                name: "q".into(),
                deploy_mode: DeployMode::Cluster.into(),
                executor: Some(Resources::new(2, 1024).into()),
                supervise: true,
                ..Default::default()
            }),
            state: ApplicationState::Failed.into(),
            executor_target: 2,
            message: "x.sql:1:1: bad\nsecond line".into(),
            submitted_ms: 1,
            driver: "driver-0".into(),
            driver_worker_id: "worker-1".into(),
            executors: vec![ExecutorInfo {
                number: 3,
                state: ExecutorState::Running.into(),
                host: "h".into(),
                ..Default::default()
            }],
            progress: Some(Progress {
                jobs: vec![JobProgress {
                    id: 7,
                    description: "SELECT\n1".into(),
                    state: TaskState::Failed.into(),
                    error: "bad".into(),
                    ..Default::default()
                }],
                ..Default::default()
            }),
            ..Default::default()
        };
        let text = render(&status, 5_001);
        for expected in [
            "state       FAILED\n",
            "message     x.sql:1:1: bad\n            second line\n",
            "deploy mode cluster, supervised, driver-0 on worker-1\n",
            "submitted   5 s ago\n",
            "executors   1 of 2, each 2 cores, 1 GiB\n",
            "       3  RUNNING  h",
            "        8  FAILED",
            "SELECT 1",
        ] {
            assert!(text.contains(expected), "{expected:?} in\n{text}");
        }
        assert!(!text.contains("user") && !text.contains("page"), "{text}");
    }
}
