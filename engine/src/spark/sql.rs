//! The driver of a script in Spark's SQL.

use super::executors::Executors;
use crate::driver::{Attached, DriverError, interruption, shell};
use crate::output::{OutputError, ResultWriter};
use firesteel_common::settings::DIALECT;
use firesteel_common::{DriverLaunch, pyspark};
use firesteel_spark_connect::{Batches, ScriptSession};
use firesteel_spark_tree::Condition;
use std::io;
use std::sync::Arc;

pub fn is_spark(launch: &DriverLaunch, script: &str) -> bool {
    DIALECT.read(&launch.conf) == Ok(firesteel_common::settings::Dialect::Spark)
        || pyspark::names_spark_dialect(script)
}

pub async fn run(launch: &DriverLaunch, script: String, attached: Attached) -> Result<(), DriverError> {
    let (application, interrupted) = (launch.application(), interruption(attached.view.clone()));
    let settings = super::initial_settings(&application);
    let executors = Arc::new(Executors::new(application, attached.clone(), settings.clone()));
    let session = ScriptSession::new(Arc::clone(&executors) as _, settings);
    let running = async {
        if launch.is_shell {
            let run =
                async |text: String, writer| run_script(&session, &launch.resource, &text, writer).await;
            return shell::serve(launch, &attached, run, async || Default::default()).await;
        }
        let writer = ResultWriter::new(io::BufWriter::with_capacity(64 << 10, io::stdout()), launch.output);
        run_script(&session, &launch.resource, &script, writer).await
    };
    let outcome = tokio::select! {
        outcome = running => outcome,
        why = interrupted => Err(why),
    };
    executors.clear_up().await;
    outcome
}

async fn run_script(
    session: &ScriptSession,
    name: &str,
    script: &str,
    mut writer: ResultWriter<impl io::Write + Send + 'static>,
) -> Result<(), DriverError> {
    let show = move |schema, batches: Batches<'_>| {
        let unwritten =
            |error: OutputError| Condition::new("CANNOT_WRITE_RESULT", "58030", error.to_string());
        let mut result = writer.begin(schema).map_err(unwritten)?;
        for batch in batches {
            writer.write(&mut result, &batch?).map_err(unwritten)?;
        }
        writer.end(result).map(drop).map_err(unwritten)
    };
    session.run(script.to_owned(), show).await.map_err(|fault| {
        let line = fault.line.map_or_else(String::new, |line| format!(":{line}"));
        DriverError::Dialect(format!(
            "{name}{line}: {}",
            firesteel_common::redacted(fault.condition.to_string().trim_end())
        ))
    })
}
