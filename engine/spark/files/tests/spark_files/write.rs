//! Files of recorded cases, written in this process.

use crate::read::{read, rows, run, with_files};
use datafusion::prelude::{SessionConfig, SessionContext};
use firesteel_sources::SaveMode;
use firesteel_spark_files::FileWrite;
use firesteel_spark_tree::{Condition, DataType, Options};
use serde_json::Value;
use std::path::Path;

fn words(value: &Value) -> Vec<String> {
    value.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

async fn write(context: &SessionContext, case: &Value, mode: SaveMode, root: &Path) -> Result<(), Condition> {
    let options = case["options"].as_object().expect("options").iter();
    let options =
        options.map(|(name, value)| (name.to_lowercase(), value.as_str().expect("text").to_owned()));
    let target = root.join("out").display().to_string();
    let options: Options = options.collect();
    let is_dynamic = mode == SaveMode::Overwrite && options.contains_key("partitionoverwritemode");
    let mode = if is_dynamic { SaveMode::OverwritePartitions } else { mode };
    let declared = DataType::from_json(case["declared"].as_str().expect("a schema"))?;
    let source = [root.join("in.json").display().to_string()];
    let scan = read(context, "json", Some(&declared), &Options::new(), &source).await?;
    let plan = with_files(context, async |files| {
        let write = FileWrite {
            path: &target,
            mode: &mode,
            partition_by: &words(&case["partition_by"]),
            options: &options,
            columns: &scan.schema,
            arrangement: Default::default(),
            change: None,
            is_one_partition: false,
            is_undoable: false,
        };
        files.write(case["format"].as_str().expect("a format"), scan.plan, write).await
    })
    .await?;
    if let Some(plan) = plan {
        run(context, plan).await.map_err(|error| Condition::new("OTHER", "XX000", error.to_string()))?;
    }
    Ok(())
}

/// Names as they are recorded, with the lines of each file in any order.
fn files(directory: &Path, below: &str, found: &mut Vec<(String, Vec<String>)>, has_text: bool) {
    for entry in std::fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        let name = path.file_name().expect("a name").to_string_lossy().into_owned();
        if path.is_dir() {
            files(&path, &format!("{below}{name}/"), found, has_text);
            continue;
        }
        // part-00000-01234567-89ab-cdef-0123-456789abcdef-c000.csv
        let name = match name.len() > 47 && name.starts_with("part-") {
            true => format!("{}UUID{}", &name[..11], &name[47..]),
            false => name,
        };
        let content = match has_text && !name.ends_with(".gz") && !name.ends_with(".bz2") {
            true => std::fs::read_to_string(&path).expect("text"),
            false => String::new(),
        };
        found.push((format!("{below}{name}"), lines(&content)));
    }
}

fn lines(text: &str) -> Vec<String> {
    let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
    lines.sort();
    lines
}

fn begin(case: &Value, root: &Path) {
    let lines: String = words(&case["lines"]).iter().map(|line| format!("{line}\n")).collect();
    std::fs::write(root.join("in.json"), lines).expect("a file");
}

#[tokio::test]
async fn writes_as_spark_does() {
    let mut differences = Vec::new();
    for case in include_str!("written.jsonl").lines() {
        let case: Value = serde_json::from_str(case).expect("a case");
        let name = case["name"].as_str().expect("a name");
        let directory = tempfile::tempdir().expect("a directory");
        begin(&case, directory.path());
        let context = SessionContext::new_with_config(SessionConfig::new().with_target_partitions(1));
        let mut outcome = Ok(());
        for mode in words(&case["modes"]) {
            let mode = match mode.as_str() {
                "append" => SaveMode::Append,
                "overwrite" => SaveMode::Overwrite,
                "ignore" => SaveMode::Ignore,
                _ => SaveMode::ErrorIfExists,
            };
            if outcome.is_ok() {
                outcome = write(&context, &case, mode, directory.path()).await;
            }
        }
        let recorded = &case["answer"];
        match (outcome, recorded["error"].as_str()) {
            (Err(condition), Some(expected)) if condition.name == expected => {}
            (Err(condition), expected) => {
                differences.push(format!("{name}: {condition}\n  instead of {expected:?}"))
            }
            (Ok(()), Some(expected)) => differences.push(format!("{name}: no {expected}")),
            (Ok(()), None) => {
                let mut found = Vec::new();
                let has_text = case["format"] != "parquet";
                files(&directory.path().join("out"), "", &mut found, has_text);
                let expected: Vec<(String, String)> =
                    serde_json::from_value(recorded["files"].clone()).expect("files");
                let mut expected: Vec<_> =
                    expected.into_iter().map(|(name, text)| (name, lines(&text))).collect();
                found.sort();
                expected.sort();
                if let Some((found, expected)) =
                    found.iter().zip(&expected).find(|(found, expected)| found != expected)
                {
                    differences.push(format!("{name}: {found:?}\n  instead of {expected:?}"));
                } else if found.len() != expected.len() {
                    differences.push(format!("{name}: {} files instead of {}", found.len(), expected.len()));
                }
            }
        }
    }
    assert!(differences.is_empty(), "{} cases differ\n\n{}", differences.len(), differences.join("\n\n"));
}

/// Every format gives back what it was given, whatever the number of files.
#[tokio::test]
async fn what_is_written_is_read_again() {
    let schema = r#"{"type":"struct","fields":[{"name":"i","type":"integer","nullable":true,"metadata":{}},
        {"name":"s","type":"string","nullable":true,"metadata":{}},{"name":"t","type":"timestamp","nullable":true,"metadata":{}},
        {"name":"d","type":"decimal(7,2)","nullable":true,"metadata":{}}]}"#;
    let lines: Vec<String> = (0..500)
        .map(|at| {
            format!(r#"{{"i":{at},"s":"x {}","t":"2020-01-01 00:00:{:02}","d":{at}.25}}"#, at % 7, at % 60)
        })
        .collect();
    for (format, partition_by, partitions) in [
        ("parquet", vec![], 3),
        ("parquet", vec!["s"], 3),
        ("csv", vec![], 4),
        ("json", vec!["i"], 2),
        ("csv", vec!["t"], 1),
    ] {
        let directory = tempfile::tempdir().expect("a directory");
        let case = serde_json::json!({
            "lines": lines, "declared": schema, "format": format, "partition_by": partition_by, "options": {},
        });
        begin(&case, directory.path());
        let config =
            SessionConfig::new().with_target_partitions(partitions).with_repartition_file_min_size(1);
        let context = SessionContext::new_with_config(config);
        write(&context, &case, SaveMode::ErrorIfExists, directory.path()).await.expect("a write");
        let declared = DataType::from_json(schema).expect("a schema");
        let paths = |name: &str| [directory.path().join(name).display().to_string()];
        let written = read(&context, "json", Some(&declared), &Options::new(), &paths("in.json"))
            .await
            .expect("a scan");
        let found =
            read(&context, format, Some(&declared), &Options::new(), &paths("out")).await.expect("a scan");
        let mut both = Vec::new();
        for scan in [written, found] {
            let frame = context.execute_logical_plan(scan.plan).await.expect("a frame");
            let frame = frame.select_columns(&["i", "s", "t", "d"]).expect("columns");
            let mut rows = rows(&frame.collect().await.expect("rows"));
            rows.sort();
            both.push(rows);
        }
        assert_eq!(both[0].len(), 500);
        assert_eq!(both[0], both[1], "{format} by {partition_by:?}");
    }
}
