//! The driver of a script in Spark's SQL.

use super::executors::Executors;
use crate::driver::{Attached, DriverError, interruption};
use crate::output::{OutputError, ResultWriter};
use firesteel_common::settings::DIALECT;
use firesteel_common::{DriverLaunch, pyspark};
use firesteel_spark_connect::{Batches, run_script};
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
    let executors = Arc::new(Executors::new(application, attached, settings.clone()));
    let mut writer = ResultWriter::new(io::BufWriter::with_capacity(64 << 10, io::stdout()), launch.output);
    let show = move |schema, batches: Batches<'_>| {
        let unwritten =
            |error: OutputError| Condition::new("CANNOT_WRITE_RESULT", "58030", error.to_string());
        let mut result = writer.begin(schema).map_err(unwritten)?;
        for batch in batches {
            writer.write(&mut result, &batch?).map_err(unwritten)?;
        }
        writer.end(result).map(drop).map_err(unwritten)
    };
    let script = script.trim_start_matches('\u{feff}').to_owned();
    let outcome = tokio::select! {
        ran = run_script(script, Arc::clone(&executors) as _, settings, show) => ran.map_err(|fault| {
            let line = fault.line.map_or_else(String::new, |line| format!(":{line}"));
            DriverError::Dialect(format!("{}{line}: {}", launch.resource, firesteel_common::redacted(fault.condition.to_string().trim_end())))
        }),
        why = interrupted => Err(why),
    };
    executors.clear_up().await;
    outcome
}
