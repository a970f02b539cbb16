//! Schemas and rows of recorded cases.

use arrow::record_batch::RecordBatch;
use arrow::util::display::{ArrayFormatter, FormatOptions};
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::{SessionConfig, SessionContext};
use firesteel_spark_files::{Files, Scan};
use firesteel_spark_functions::Session;
use firesteel_spark_tree::{Condition, DataType, Options};
use futures::FutureExt;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;

pub fn context() -> SessionContext {
    SessionContext::new_with_config(
        SessionConfig::new().with_target_partitions(3).with_repartition_file_min_size(1),
    )
}

pub fn session() -> Session {
    // 2026-12-22, when Spark was asked.
    Session { now: 1_797_897_600_000_000, ..Session::default() }
}

pub async fn run(context: &SessionContext, plan: LogicalPlan) -> datafusion::error::Result<Vec<RecordBatch>> {
    context.execute_logical_plan(plan).await?.collect().await
}

pub async fn read(
    context: &SessionContext,
    format: &str,
    schema: Option<&DataType>,
    options: &Options,
    paths: &[String],
) -> Result<Scan, Condition> {
    with_files(context, async |files| files.read(Some(format), schema, options, paths).await).await
}

pub async fn with_files<T>(context: &SessionContext, work: impl AsyncFnOnce(Files<'_>) -> T) -> T {
    with_settings(context, BTreeMap::new(), work).await
}

pub async fn with_settings<T>(
    context: &SessionContext,
    settings: BTreeMap<String, String>,
    work: impl AsyncFnOnce(Files<'_>) -> T,
) -> T {
    let (session, state) = (session(), context.state());
    let own = context.clone();
    let run = move |plan: LogicalPlan| {
        let context = own.clone();
        async move { run(&context, plan).await }.boxed()
    };
    work(Files { session: &session, state: &state, settings: &settings, run: &run, notify: &drop }).await
}

pub fn rows(batches: &[RecordBatch]) -> Vec<Vec<String>> {
    let options = FormatOptions::default().with_null("NULL");
    let mut rows = Vec::new();
    for batch in batches {
        let columns = batch.columns().iter().map(|column| ArrayFormatter::try_new(column, &options));
        let columns: Vec<_> = columns.collect::<Result<_, _>>().expect("columns that can be shown");
        for row in 0..batch.num_rows() {
            let zoneless = |text: String| match text.len() > 19 && text.as_bytes()[10] == b'T' {
                true => text.trim_end_matches('Z').to_owned(),
                false => text,
            };
            rows.push(columns.iter().map(|column| zoneless(column.value(row).to_string())).collect());
        }
    }
    rows
}

fn write(root: &Path, files: &Value) {
    for (path, content) in files.as_object().expect("files") {
        let path = root.join(path);
        std::fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
        let content = match content["hex"].as_str() {
            Some(hex) => (0..hex.len())
                .step_by(2)
                .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hex"))
                .collect(),
            None => content.as_str().expect("text").as_bytes().to_vec(),
        };
        std::fs::write(path, content).expect("a file");
    }
}

async fn answer(case: &Value, root: &Path) -> Result<(DataType, Vec<Vec<String>>), Condition> {
    let context = context();
    let declared = case["declared"].as_str().map(DataType::from_json).transpose()?;
    let options = case["options"].as_object().expect("options").iter();
    let options = options
        .map(|(name, value)| (name.to_lowercase(), value.as_str().expect("text").to_owned()))
        .collect();
    let paths = match case["paths"].as_array() {
        Some(paths) => paths
            .iter()
            .map(|path| format!("{}/{}", root.display(), path.as_str().expect("a path")))
            .collect(),
        None => vec![root.display().to_string()],
    };
    let scan =
        read(&context, case["format"].as_str().expect("a format"), declared.as_ref(), &options, &paths)
            .await?;
    let selected: Vec<&str> =
        case["select"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    let failed = |error: datafusion::error::DataFusionError| {
        Condition::found_in(&error.to_string())
            .unwrap_or_else(|| Condition::new("OTHER", "XX000", error.to_string()))
    };
    let frame = context.execute_logical_plan(scan.plan).await.map_err(failed)?;
    let rows = match selected.as_slice() {
        [] => rows(&frame.collect().await.map_err(failed)?),
        ["count(*)"] => vec![vec![frame.count().await.map_err(failed)?.to_string()]],
        columns => rows(&frame.select_columns(columns).map_err(failed)?.collect().await.map_err(failed)?),
    };
    Ok((DataType::Struct(scan.schema), rows))
}

#[tokio::test]
async fn reads_as_spark_does() {
    let mut differences = Vec::new();
    for case in include_str!("read.jsonl").lines() {
        let case: Value = serde_json::from_str(case).expect("a case");
        let name = case["name"].as_str().expect("a name");
        let directory = tempfile::tempdir().expect("a directory");
        write(directory.path(), &case["files"]);
        let found = answer(&case, directory.path()).await;
        let recorded = &case["answer"];
        let difference = match (&found, recorded["error"].as_str()) {
            (Err(condition), Some(expected)) if condition.name == expected => None,
            (Err(condition), expected) => Some(format!("{condition}\n  instead of {expected:?}")),
            (Ok((schema, rows)), Some(expected)) => {
                Some(format!("{} {rows:?}\n  instead of {expected}", schema.sql()))
            }
            (Ok((schema, rows)), None) => {
                let expected =
                    DataType::from_json(recorded["schema"].as_str().expect("a schema")).expect("a schema");
                let recorded = recorded["rows"].as_array().expect("rows").iter();
                let recorded: Vec<Vec<String>> =
                    recorded.map(|row| serde_json::from_value(row.clone()).expect("a row")).collect();
                compare((schema, rows), (&expected, &recorded))
            }
        };
        differences.extend(difference.map(|difference| format!("{name}: {difference}")));
    }
    assert!(differences.is_empty(), "{} cases differ\n\n{}", differences.len(), differences.join("\n\n"));
}

fn compare(
    found: (&DataType, &Vec<Vec<String>>),
    expected: (&DataType, &Vec<Vec<String>>),
) -> Option<String> {
    if found.0.sql() != expected.0.sql() {
        return Some(format!("{}\n  instead of {}", found.0.sql(), expected.0.sql()));
    }
    // Files are read in any order.
    let sorted = |rows: &Vec<Vec<String>>| {
        let mut rows = rows.clone();
        rows.sort();
        rows
    };
    let (found, expected) = (sorted(found.1), sorted(expected.1));
    let difference = |(one, other): (&Vec<String>, &Vec<String>)| {
        (one != other).then(|| format!("{one:?}\n  instead of {other:?}"))
    };
    let first = found.iter().zip(&expected).find_map(difference);
    first.or_else(|| {
        (found.len() != expected.len())
            .then(|| format!("{} rows\n  instead of {}", found.len(), expected.len()))
    })
}
