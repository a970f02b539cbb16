//! What is printed as JSON is what `proto/schema` says.

use crate::fake::{Fake, ID};
use crate::program::submit;
use firesteel_proto::v1::application_spec::Executors;
use firesteel_proto::v1::*;
use serde_json::Value;
use std::path::Path;

fn schema(name: &str) -> Value {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../proto/schema").join(name);
    serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

/// As much of JSON Schema as the schemas use, and stricter: what they do not name must not be there.
fn check(root: &Value, schema: &Value, value: &Value, at: &str) {
    if let Some(reference) = schema["$ref"].as_str() {
        let name = reference.strip_prefix("#/$defs/").unwrap();
        return check(root, &root["$defs"][name], value, at);
    }
    if let Some(allowed) = schema["enum"].as_array() {
        assert!(allowed.contains(value), "{at}: {value} is none of {allowed:?}");
        return;
    }
    match schema["type"].as_str().unwrap_or_else(|| panic!("{at}: {schema}")) {
        "string" => assert!(value.is_string(), "{at}: {value}"),
        "integer" => assert!(value.is_i64() || value.is_u64(), "{at}: {value}"),
        "boolean" => assert!(value.is_boolean(), "{at}: {value}"),
        "number" => assert!(value.is_number(), "{at}: {value}"),
        "array" => {
            for (n, item) in value.as_array().unwrap_or_else(|| panic!("{at}: {value}")).iter().enumerate() {
                check(root, &schema["items"], item, &format!("{at}[{n}]"));
            }
        }
        "object" => {
            let fields = value.as_object().unwrap_or_else(|| panic!("{at}: {value}"));
            for required in schema["required"].as_array().into_iter().flatten() {
                assert!(
                    fields.contains_key(required.as_str().unwrap()),
                    "{at}: {required} is missing in {value}"
                );
            }
            for (name, field) in fields {
                let property = schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]);
                assert!(property.is_object(), "{at}: {name} is not in the schema");
                check(root, property, field, &format!("{at}.{name}"));
            }
        }
        other => panic!("{at}: {other}"),
    }
}

/// Every property of the schema, to see that the example has them all.
fn properties(schema: &Value) -> Vec<String> {
    let mut names: Vec<String> = schema["properties"].as_object().unwrap().keys().cloned().collect();
    names.sort();
    names
}

fn everything() -> ApplicationStatus {
    let resources = Some(Resources { cores: 1, memory_mib: 2 });
    let task = TaskProgress {
        index: 0,
        state: TaskState::Succeeded.into(),
        executor: 1,
        started_ms: 1,
        ended_ms: 2,
        attempts: 1,
        chain: vec![AttemptProgress {
            state: TaskState::Failed.into(),
            error: "lost".into(),
            started_ms: 1,
            ended_ms: 2,
            ..Default::default()
        }],
        ..Default::default()
    };
    let stage = StageProgress {
        id: 1,
        description: "scan".into(),
        task_count: 1,
        tasks: vec![task],
        inputs: vec![3],
        work: Some(firesteel_proto::v1::StageWork {
            scanned: Some(Default::default()),
            operators: vec![Default::default()],
            ..Default::default()
        }),
        ..Default::default()
    };
    let job = JobProgress {
        id: 0,
        description: "SELECT 1".into(),
        state: TaskState::Failed.into(),
        started_ms: 1,
        ended_ms: 2,
        stages: vec![stage],
        rows: 1,
        error: "no".into(),
        restarts: 1,
        restart_cause: "lost".into(),
        written_rows: Some(1),
        source_line: "df.show()".into(),
        files: vec![Default::default()],
        mode: "staged".into(),
        statement: "SELECT 1".into(),
        plan: "Scan".into(),
        forecast: Some(Default::default()),
        commit: Some(Default::default()),
        iterations: Some(Default::default()),
    };
    let usage = Some(ProcessUsage { cpu_ms: 1, memory_bytes: 2, memory_peak_bytes: 3 });
    ApplicationStatus {
        application_id: ID.into(),
        spec: Some(ApplicationSpec {
            name: "n".into(),
            user: "u".into(),
            deploy_mode: DeployMode::Cluster.into(),
            resource: "./job".into(),
            executor: resources,
            executors: Some(Executors::ExecutorCount(1)),
            supervise: true,
            program: Some(firesteel_proto::v1::Program {
                pyspark: None,
                name: "job".into(),
                arguments: vec!["a".into()],
                files: vec![ShippedFile { name: "f".into(), sha256: String::new() }],
            }),
            ..Default::default()
        }),
        state: ApplicationState::Failed.into(),
        submitted_ms: 1,
        started_ms: 2,
        ended_ms: 3,
        message: "m".into(),
        executors: vec![ExecutorInfo {
            number: 1,
            state: ExecutorState::Lost.into(),
            worker_id: "worker-1".into(),
            host: "h".into(),
            address: "h:1".into(),
            resources,
            granted_ms: 1,
            ended_ms: 2,
            message: "m".into(),
            usage,
            has_notice: false,
        }],
        driver: "driver-0".into(),
        driver_silent: Some(true),
        driver_worker_id: "worker-1".into(),
        progress: Some(Progress {
            jobs: vec![job],
            at_ms: 1,
            notices: vec![],
            cached: vec![Default::default()],
            console: None,
            streams: vec![firesteel_proto::v1::StreamProgress {
                sources: vec!["a".into()],
                recent: vec![Default::default()],
                totals: Some(Default::default()),
                events: vec![Default::default()],
                lag: vec![Default::default()],
                ..Default::default()
            }],
            ..Default::default()
        }),
        ui_url: "http://h/".into(),
        queue_position: 1,
        executor_target: 1,
        exit_code: Some(3),
        progress_error: "damaged".into(),
        held_by: Some("ana".into()),
        driver_usage: usage,
        queue: "etl".into(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn applications_and_workers_are_as_their_schemas_say() {
    let fake = Fake::start().await;
    let json = async |args: &[&str]| -> Value {
        let url = fake.url();
        let mut words: Vec<&dyn AsRef<std::ffi::OsStr>> = vec![&"--master", &url];
        words.extend(args.iter().map(|arg| arg as &dyn AsRef<std::ffi::OsStr>));
        let done = submit(&words).await;
        done.assert(0, &[]);
        serde_json::from_slice(&done.stdout).unwrap()
    };
    let application = schema("application.json");
    // What is known of an application the moment it is there, and all that can be known.
    for status in [None, Some(everything())] {
        let is_everything = status.is_some();
        if let Some(status) = status {
            fake.update(|now| *now = status);
        }
        let one = json(&["status", ID, "-o", "json"]).await;
        check(&application, &application, &one, "status");
        if is_everything {
            let mut shown: Vec<String> = one.as_object().unwrap().keys().cloned().collect();
            shown.sort();
            assert_eq!(shown, properties(&application), "the schema names what is never there");
        }
        for item in json(&["list", "-o", "json"]).await.as_array().unwrap() {
            check(&application, &application, item, "list");
        }
    }
    let usage = schema("usage.json");
    for by in ["user", "application", "day"] {
        let rows = json(&["usage", "--by", by, "-o", "json"]).await;
        assert_eq!(rows.as_array().unwrap().len(), 1);
        check(&usage, &usage, &rows[0], by);
    }
    let masters = schema("masters.json");
    check(&masters, &masters, &json(&["masters", "-o", "json"]).await, "masters");
    let worker = schema("worker.json");
    let exclusion = firesteel_proto::v1::WorkerExclusion {
        application_id: ID.into(),
        reason: "stuck".into(),
        until_ms: 1,
    };
    fake.state.exclusions.lock().unwrap().push(exclusion);
    let workers = json(&["workers", "-o", "json"]).await;
    assert_eq!(workers.as_array().unwrap().len(), 2);
    for item in workers.as_array().unwrap() {
        check(&worker, &worker, item, "workers");
    }
    let mut shown: Vec<String> = workers[0].as_object().unwrap().keys().cloned().collect();
    shown.sort();
    assert_eq!(shown, properties(&worker), "the schema names what is never there");
}
