//! An application whose queries are plans, not SQL: two sessions share its executors, each with its own views, settings and rules.
//!
//! ```console
//! $ cargo build --release --workspace --examples
//! $ submit --num-executors 2 target/release/examples/plans
//! pipelined: 4 rows, planned once
//! staged: 2 rows, planned once
//! ```

use arrow::array::RecordBatch;
use datafusion::common::config::ConfigOptions;
use datafusion::error::{DataFusionError, Result};
use datafusion::functions_aggregate::expr_fn::count;
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder, col, lit};
use datafusion::optimizer::AnalyzerRule;
use firesteel_engine::client::{Application, ClientError, Session};
use futures::TryStreamExt;
use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

#[tokio::main]
async fn main() -> ExitCode {
    match run().await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

async fn run() -> Result<(), ClientError> {
    let first = Application::inherited()?.session(None).await?;
    let second = first.new_session(&settings("staged"))?;
    let first = first.new_session(&settings("pipelined"))?;
    // The same name, and another view for each.
    let (four, two) = ("(VALUES (1), (2), (3), (4), (1))", "(VALUES (1), (2), (1))");
    let (one, other) = tokio::join!(show("pipelined", &first, four), show("staged", &second, two));
    println!("{}\n{}", one?, other?);
    Ok(())
}

fn settings(mode: &str) -> BTreeMap<String, String> {
    BTreeMap::from([("firesteel.execution.mode".to_owned(), mode.to_owned())])
}

/// Counts the rows of each number in the session's view `numbers`.
async fn show(mode: &str, session: &Session, rows: &str) -> Result<String, ClientError> {
    let seen = Arc::new(Seen::default());
    session.sql(&format!("CREATE TEMPORARY VIEW numbers AS SELECT * FROM {rows} v(n)")).await?;
    session.context().add_analyzer_rule(Arc::clone(&seen) as _);
    let numbers = LogicalPlanBuilder::from(session.plan("SELECT n FROM numbers").await?);
    let plan = numbers.aggregate([col("n")], [count(lit(1)).alias("times")])?.build()?;

    let explained = session.explain(&plan).await?.physical;
    if !explained.starts_with(&format!("mode: {mode}")) {
        return Err(DataFusionError::Plan(format!("it would not run {mode}: {explained}")).into());
    }
    seen.plans.store(0, Ordering::Relaxed);
    let batches: Vec<RecordBatch> = session.query(plan).await?.try_collect().await?;
    let rows: usize = batches.iter().map(RecordBatch::num_rows).sum();
    let times = match seen.plans.load(Ordering::Relaxed) {
        1 => "once".to_owned(),
        times => format!("{times} times"),
    };
    Ok(format!("{mode}: {rows} rows, planned {times}"))
}

/// A rule of the session's own: it sees each query when it is planned.
#[derive(Debug, Default)]
struct Seen {
    plans: AtomicUsize,
}

impl AnalyzerRule for Seen {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        self.plans.fetch_add(1, Ordering::Relaxed);
        Ok(plan)
    }

    fn name(&self) -> &str {
        "seen"
    }
}
