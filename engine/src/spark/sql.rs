//! The driver of an SQL script.

use super::executors::Executors;
use crate::driver::output::{OutputError, ResultWriter, Results};
use crate::driver::{Attached, DriverError, console, interruption, shell};
use crate::registry::CONNECTORS;
use arrow::datatypes::SchemaRef;
use firesteel_common::settings::{PROBED_PATHS, RESULT_BUFFER};
use firesteel_common::shell::{Tables, typed_in_console};
use firesteel_common::{DriverLaunch, ProgramLaunch, dialect, gives_access, names_a_secret};
use firesteel_spark_session::{Batches, ScriptFault, ScriptSession};
use firesteel_spark_tree::Condition;
use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

/// What `spark-sql --database` sets.
const DATABASE: &str = "spark.cli.database";

/// A session without a client, and the executors that run its statements.
pub fn open_session(application: ProgramLaunch, attached: Attached) -> (ScriptSession, Arc<Executors>) {
    let settings = super::initial_settings(&application);
    let executors = Arc::new(Executors::new(application, attached, settings.clone()));
    (ScriptSession::new(Arc::clone(&executors) as _, settings, CONNECTORS), executors)
}

pub async fn run(launch: &DriverLaunch, script: String, attached: Attached) -> Result<(), DriverError> {
    dialect::check_recorded(&launch.conf).map_err(|error| DriverError::Failed(error.to_string()))?;
    if let Some(paths) = launch.conf.get(PROBED_PATHS.about.name) {
        return super::probe::run(paths)
            .await
            .map_err(|error| DriverError::Failed(format!("the probe failed: {error}")));
    }
    let mut application = launch.application();
    if launch.is_shell {
        // Rows show as they come.
        application.conf.entry(RESULT_BUFFER.about.name.to_owned()).or_insert_with(|| "0".to_owned());
    }

    let interrupted = interruption(attached.view.clone());
    let (session, executors) = open_session(application, attached.clone());
    let running = async {
        let failed = |fault: Box<ScriptFault>| error(&launch.resource, &fault);
        if let Some(database) = launch.conf.get(DATABASE).filter(|_| launch.is_spark_sql) {
            let statement = format!("USE `{}`", database.replace('`', "``"));
            session.run(statement, |_, _| Ok(())).await.map_err(|fault| error("--database", &fault))?;
        }
        if launch.resource == firesteel_common::sync::SYNC_SCRIPT {
            return super::streams::run(launch, &script, &session, &attached.board).await;
        }
        if launch.is_shell {
            let run =
                async |text: String, writer| print(launch, &session, &text, writer).await.map_err(failed);
            let socket = super::remote::shell_socket(launch).await.map_err(DriverError::Shell)?;
            return shell::serve(launch, &attached, socket.into(), run, async || tables(&session).await)
                .await;
        }
        if let Some(typed) = typed_in_console(&script) {
            console::begin(&attached.board, shown(typed));
            let ran = run_script(&session, typed, console::PlacedResults::new(attached.board.clone())).await;
            if let Err(fault) = &ran {
                let (line, column) = position(typed, fault);
                console::mark_error(&attached.board, line as u64, column as u64);
            } else {
                let tables = session.stored_tables().await.into_iter();
                let tables =
                    tables.map(|(name, columns)| (name, firesteel_spark_files::scan::arrow(&columns)));
                console::tell_stored_tables(&attached.board, tables);
            }
            return ran.and_then(|_| session.check_committed()).map_err(failed);
        }
        let writer = ResultWriter::new(io::BufWriter::with_capacity(64 << 10, io::stdout()), launch.output);
        print(launch, &session, &script, writer)
            .await
            .and_then(|()| session.check_committed())
            .map_err(failed)
    };
    let outcome = tokio::select! {
        outcome = running => outcome,
        why = interrupted => Err(why),
    };
    executors.clear_up().await;
    outcome
}

/// What the shell completes.
async fn tables(session: &ScriptSession) -> Tables {
    let all = session.stored_tables().await.into_iter().chain(session.temporary_views());
    all.map(|(name, columns)| (name, columns.into_iter().map(|column| column.name).collect())).collect()
}

async fn print(
    launch: &DriverLaunch,
    session: &ScriptSession,
    script: &str,
    writer: ResultWriter<impl Write + Send + 'static>,
) -> Result<(), Box<ScriptFault>> {
    if !launch.is_spark_sql {
        return run_script(session, script, writer).await.map(drop);
    }
    let mut out = writer.into_inner();
    let print = move |lines: &str| {
        out.write_all(lines.as_bytes()).and_then(|()| out.flush()).map_err(|error| unwritten(error.into()))
    };
    session.run_as_cli(script.to_owned(), print).await
}

fn unwritten(error: OutputError) -> Condition {
    let message =
        if error.is_closed() { "the reader of the result went away".to_owned() } else { error.to_string() };
    Condition::new("CANNOT_WRITE_RESULT", "58030", message)
}

pub(super) async fn run_script(
    session: &ScriptSession,
    script: &str,
    writer: impl Results + 'static,
) -> Result<Vec<Duration>, Box<ScriptFault>> {
    session.run_printable(script.to_owned(), write_to(writer)).await
}

pub(super) fn write_to(
    mut writer: impl Results,
) -> impl FnMut(SchemaRef, Batches<'_>) -> Result<(), Condition> + Send {
    move |schema, batches| {
        let mut result = writer.begin(schema).map_err(unwritten)?;
        for batch in batches {
            writer.write(&mut result, &batch?).map_err(unwritten)?;
        }
        writer.end(result).map(drop).map_err(unwritten)
    }
}

pub(super) fn error(name: &str, fault: &ScriptFault) -> DriverError {
    let line = fault.line.map_or_else(String::new, |line| format!(":{line}"));
    let message = fault.condition.to_string();
    DriverError::Failed(format!("{name}{line}: {}", firesteel_common::redacted(message.trim_end())))
}

/// The script as others may read it: nothing of one that may hold a secret.
fn shown(script: &str) -> &str {
    let mut words = script.split(|c: char| !c.is_alphanumeric() && !"._-".contains(c));
    if gives_access(script) || words.any(names_a_secret) { "" } else { script }
}

/// The line and column of a fault in its script, from 1; 0 where it is not known.
fn position(script: &str, fault: &ScriptFault) -> (usize, usize) {
    let Some((line, column, excerpt)) = fault.condition.position() else {
        return (fault.line.unwrap_or(0), 0);
    };
    // A fault of syntax counts in the script already, and any other in its statement.
    let Some(first) = fault.line else { return (line, column + 1) };
    let indent = || {
        let written = script.lines().nth(first - 1)?;
        Some(written[..written.find(excerpt.lines().next()?)?].chars().count())
    };
    (first + line - 1, column + 1 + if line == 1 { indent().unwrap_or(0) } else { 0 })
}
