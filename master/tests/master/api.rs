//! The HTTP APIs of a master in this process.

use crate::harness::{FakeWorker, Master, client_spec};
use firesteel_master_core::FEATURE_LEVEL;
use firesteel_proto::v1;
use serde_json::{Value, json};
use v1::{ExecutorState, JobProgress, Progress, StageProgress, TaskProgress, TaskState};

async fn get(master: &Master, path: &str) -> Value {
    let (code, body) = master.get(path).await;
    assert_eq!(code, 200, "{path}: {body}");
    serde_json::from_str(&body).unwrap_or_else(|error| panic!("{path}: {error}: {body}"))
}

async fn post(master: &Master, path: &str, body: &str) -> (u16, Value) {
    let (code, body) = master.http("POST", path, &[("Content-Type", "application/json")], body).await;
    (code, serde_json::from_str(&body).unwrap_or_else(|error| panic!("{path}: {error}: {body}")))
}

/// Two stages; of the second, ten tasks with durations of 10 to 100 ms, one of which is still running.
fn work() -> Progress {
    let task = |index: u32, state: TaskState| TaskProgress {
        index,
        state: state.into(),
        executor: 0,
        started_ms: 1_000,
        ended_ms: if state == TaskState::Running { 0 } else { 1_010 + u64::from(index) * 10 },
        attempts: 1,
        rows: 7,
        bytes: u64::from(index) * 100,
        ..Default::default()
    };
    let scan = StageProgress {
        id: 1,
        description: "Scan".into(),
        tasks: vec![task(0, TaskState::Succeeded)],
        task_count: 1,
        attempts: 1,
        output_rows: 7,
        output_bytes: 70,
        ..Default::default()
    };
    let running = task(9, TaskState::Running);
    let sum = StageProgress {
        id: 2,
        description: "Aggregate".into(),
        tasks: (0..9).map(|index| task(index, TaskState::Succeeded)).chain([running]).collect(),
        task_count: 10,
        attempts: 10,
        inputs: vec![1],
        ..Default::default()
    };
    let job = JobProgress {
        id: 3,
        description: "SELECT 1".into(),
        state: TaskState::Running.into(),
        started_ms: 900,
        stages: vec![scan, sum],
        statement: "SELECT 1;".into(),
        ..Default::default()
    };
    Progress {
        jobs: vec![job],
        at_ms: 2_000,
        notices: vec![],
        cached: Vec::new(),
        console: None,
        ..Default::default()
    }
}

/// A master with a worker, on which an application runs that has told of its work.
async fn running() -> (Master, FakeWorker, v1::SubmitApplicationResponse) {
    let master = Master::start().await;
    let mut worker = FakeWorker::attach(&master, "worker-1", 1).await.unwrap();
    let mut spec = client_spec(1);
    spec.conf.insert("aws.secret_access_key".into(), "hunter2".into());
    let submitted = master.submit(spec).await.unwrap();
    let id = submitted.application_id.clone();
    worker.until(|a| !a.processes.is_empty()).await;
    worker.report(&[(&id, "executor-0", ExecutorState::Running)]).await;
    let driver = master.driver(&submitted).await.unwrap();
    driver.progress(work()).await;
    let mut watch = master.watch(&id).await.unwrap();
    let told =
        |s: &v1::ApplicationStatus| s.progress.is_some() && s.executors[0].state() == ExecutorState::Running;
    master.until(&mut watch, told).await;
    (master, worker, submitted)
}

#[tokio::test]
async fn the_monitoring_api_has_sparks_shape_for_what_runs_and_what_has_ended() {
    let (master, _worker, submitted) = running().await;
    let id = &submitted.application_id;
    let base = format!("/api/v1/applications/{id}");
    for ended in [false, true] {
        if ended {
            master.finish(&submitted, false).await.unwrap();
            master.recorded(id).await;
        }
        let list = get(&master, "/api/v1/applications").await;
        let info = &list[0];
        let one = get(&master, &base).await;
        // The duration of what runs grows from one look to the next.
        assert_eq!((&one["id"], *info == one || !ended), (&json!(id), true), "{one}");
        assert_eq!((&info["id"], &info["name"]), (&json!(id), &json!("q")));
        let attempt = &info["attempts"][0];
        assert_eq!((&attempt["completed"], &attempt["sparkUser"]), (&json!(ended), &json!("ana")));
        assert_eq!(attempt["endTimeEpoch"] == -1, !ended);
        assert!(attempt["startTime"].as_str().unwrap().ends_with("GMT"), "{attempt}");
        for (status, number) in [("running", usize::from(!ended)), ("completed", usize::from(ended))] {
            let list = get(&master, &format!("/api/v1/applications?status={status}")).await;
            assert_eq!(list.as_array().unwrap().len(), number, "{status}");
        }

        let both = get(&master, "/api/v1/applications?status=running&status=completed").await;
        assert_eq!(both.as_array().unwrap().len(), 1);
        for (dates, shown) in [
            ("minEndDate=2000-01-01", true),
            ("minEndDate=2000-01-01&maxEndDate=9999-01-01", true),
            ("maxEndDate=9999-01-01", true),
            ("maxEndDate=2000-01-01", false),
            // What goes on will end later than any time there has been.
            ("minEndDate=9999-01-01", !ended),
        ] {
            let list = get(&master, &format!("/api/v1/applications?{dates}")).await;
            assert_eq!(list.as_array().unwrap().len(), usize::from(shown), "{dates}, ended: {ended}");
        }

        let job = &get(&master, &format!("{base}/jobs")).await[0];
        assert_eq!(*job, get(&master, &format!("{base}/jobs/3")).await);
        assert_eq!(job["status"], if ended { "UNKNOWN" } else { "RUNNING" });
        assert_eq!(job["stageIds"], json!([30_001, 30_002]));
        assert_eq!((&job["numTasks"], &job["numCompletedTasks"]), (&json!(11), &json!(10)));
        let interrupted = if ended { "numKilledTasks" } else { "numActiveTasks" };
        assert_eq!(job[interrupted], 1, "{job}");

        let stages = get(&master, &format!("{base}/stages")).await;
        let status = if ended { "FAILED" } else { "ACTIVE" };
        assert_eq!((&stages[0]["stageId"], &stages[0]["status"]), (&json!(30_002), &json!(status)));
        assert_eq!((&stages[1]["status"], &stages[1]["shuffleWriteBytes"]), (&json!("COMPLETE"), &json!(70)));
        assert_eq!(stages[0]["shuffleReadRecords"], 7);
        let complete = get(&master, &format!("{base}/stages?status=complete")).await;
        assert_eq!(complete.as_array().unwrap().len(), 1);
        for (path, some, none) in [
            (format!("{base}/jobs"), "status=running&status=unknown", "status=failed&status=succeeded"),
            (format!("{base}/stages/30002/0/taskList"), "status=success&status=failed", "status=failed"),
        ] {
            assert!(!get(&master, &format!("{path}?{some}")).await.as_array().unwrap().is_empty(), "{path}");
            assert_eq!(get(&master, &format!("{path}?{none}")).await, json!([]), "{path}");
        }
        let two = get(&master, &format!("{base}/stages?status=complete&status={status}")).await;
        assert_eq!(two.as_array().unwrap().len(), 2);
        let stage = format!("{base}/stages/30002/0");
        assert_eq!(
            get(&master, &format!("{stage}?details=true")).await["tasks"].as_object().unwrap().len(),
            10
        );

        let summary = get(&master, &format!("{stage}/taskSummary?quantiles=0,0.5,1")).await;
        assert_eq!(summary["duration"], json!([10.0, 50.0, 90.0]));
        assert_eq!(summary["shuffleWriteMetrics"]["writeBytes"], json!([0.0, 400.0, 800.0]));
        let tasks = get(&master, &format!("{stage}/taskList?sortBy=-runtime&offset=1&length=2")).await;
        let indices: Vec<_> = tasks.as_array().unwrap().iter().map(|task| task["index"].clone()).collect();
        assert_eq!(indices, [8, 7]);
        assert_eq!((&tasks[0]["status"], &tasks[0]["host"]), (&json!("SUCCESS"), &json!("127.0.0.1")));

        let executors = get(&master, &format!("{base}/allexecutors")).await;
        assert_eq!((&executors[0]["id"], &executors[1]["id"]), (&json!("driver"), &json!("0")));
        assert_eq!(executors[1]["completedTasks"], 10);
        assert_eq!(executors[1]["isActive"], !ended);
        let active = get(&master, &format!("{base}/executors")).await;
        assert_eq!(active.as_array().unwrap().len(), if ended { 0 } else { 2 });

        let (code, body) = master.get(&format!("{base}/environment")).await;
        assert!(code == 200 && body.contains("aws.secret_access_key") && !body.contains("hunter2"), "{body}");
        let (code, log) = master.get(&format!("{base}/logs")).await;
        assert!(code == 200 && log.lines().all(|line| serde_json::from_str::<Value>(line).is_ok()), "{log}");
        assert!(!log.contains("hunter2") && !log.contains(&submitted.token));
    }
    for (path, code) in [
        ("/api/v1/applications/app-0", 404),
        ("/api/v1/nothing", 404),
        ("/api/v1/applications?minDate=yesterday", 400),
        ("/api/v1/applications?status=odd", 400),
        (&*format!("{base}/jobs?status=running&status=odd"), 400),
        (&*format!("{base}/jobs/9"), 404),
        (&*format!("{base}/stages/9"), 404),
        (&*format!("{base}/stages/30002/1"), 404),
        (&*format!("{base}/stages/30002/0/taskSummary?quantiles=2"), 400),
        (&*format!("{base}/stages/30002/0/taskList?sortBy=luck"), 400),
    ] {
        let (got, body) = master.get(path).await;
        assert_eq!(got, code, "{path}: {body}");
        assert!(body.contains("\"error\""), "{path}: {body}");
    }
    master.stop().await;
}

#[tokio::test]
async fn the_submission_api_has_sparks_shape() {
    let master = Master::start().await;
    let request = json!({
        "action": "CreateSubmissionRequest",
        "appResource": "report.sql",
        "mainClass": "",
        "appArgs": [],
        "environmentVariables": {"SPARK_HOME": "/x"},
        "clientSparkVersion": "4.0.0",
        "sparkProperties": {"firesteel.script": "SELECT 1", "spark.app.name": "report"},
    });
    let (code, created) = post(&master, "/v1/submissions/create", &request.to_string()).await;
    assert_eq!((code, &created["success"]), (200, &json!(true)), "{created}");
    assert_eq!(created["action"], "CreateSubmissionResponse");
    let id = created["submissionId"].as_str().unwrap();
    let submitted = master.status(id).await;
    let spec = submitted.spec.unwrap();
    assert_eq!(spec.name, "report");
    assert_eq!(master.artifact(&spec.artifact).await.unwrap(), b"SELECT 1");

    let status = get(&master, &format!("/v1/submissions/status/{id}")).await;
    assert_eq!((&status["driverState"], &status["success"]), (&json!("SUBMITTED"), &json!(true)));
    let mut worker = FakeWorker::attach(&master, "worker-1", 1).await.unwrap();
    worker.until(|a| a.processes.len() == 3).await;
    let status = get(&master, &format!("/v1/submissions/status/{id}")).await;
    assert_eq!((&status["driverState"], &status["workerId"]), (&json!("RUNNING"), &json!("worker-1")));
    assert_eq!(status["workerHostPort"], "127.0.0.1:1");

    let (_, killed) = post(&master, &format!("/v1/submissions/kill/{id}"), "").await;
    assert_eq!((&killed["action"], &killed["success"]), (&json!("KillSubmissionResponse"), &json!(true)));
    let (code, again) = post(&master, &format!("/v1/submissions/kill/{id}"), "").await;
    assert_eq!((code, &again["success"]), (200, &json!(false)), "{again}");
    let status = get(&master, &format!("/v1/submissions/status/{id}")).await;
    assert_eq!(status["driverState"], "KILLED");

    // What is not known is an answer; what is not understood is an error.
    let unknown = get(&master, "/v1/submissions/status/app-0").await;
    assert_eq!((&unknown["success"], &unknown["submissionId"]), (&json!(false), &json!("app-0")));
    for body in [
        "",
        "[]",
        "{\"action\": 3}",
        "{\"action\": \"CreateSubmissionRequest\", \"appResource\": \"http://h/x\"}",
    ] {
        let (code, error) = post(&master, "/v1/submissions/create", body).await;
        assert_eq!((code, &error["action"]), (400, &json!("ErrorResponse")), "{body}: {error}");
    }
    let (code, error) = post(&master, "/v1/submissions/create", &"x".repeat(5 << 20)).await;
    assert_eq!((code, &error["action"]), (413, &json!("ErrorResponse")));

    post(&master, "/v1/submissions/create", &request.to_string()).await;
    let client_mode = master.submit(client_spec(1)).await.unwrap();
    let (_, all) = post(&master, "/v1/submissions/killall", "").await;
    assert_eq!((&all["success"], &all["message"]), (&json!(true), &json!("1 killed")));
    let (_, cleared) = post(&master, "/v1/submissions/clear", "").await;
    assert_eq!((&cleared["action"], &cleared["message"]), (&json!("ClearResponse"), &json!("2 forgotten")));
    let left: Vec<_> = master.list().await.into_iter().map(|app| app.application_id).collect();
    assert_eq!(left, [client_mode.application_id], "it is no submission");
    assert_eq!(get(&master, "/v1/submissions/readyz").await["success"], true);
    master.stop().await;
}

#[tokio::test]
async fn pages_of_other_sites_change_nothing() {
    let (master, _worker, submitted) = running().await;
    let id = &submitted.application_id;
    for path in [
        format!("/v1/submissions/kill/{id}"),
        "/v1/submissions/killall".to_owned(),
        "/v1/submissions/clear".to_owned(),
        "/v1/submissions/create".to_owned(),
        format!("/api/firesteel/v1/applications/{id}/kill"),
        "/api/firesteel/v1/workers/worker-1/drain".to_owned(),
        "/api/firesteel/v1/artifacts".to_owned(),
    ] {
        for header in
            [("Origin", "http://evil.example"), ("Origin", "null"), ("Sec-Fetch-Site", "cross-site")]
        {
            let (code, body) = master.http("POST", &path, &[header], "").await;
            assert_eq!(code, 403, "{path} {header:?}: {body}");
        }
    }
    assert_eq!(master.status(id).await.state(), v1::ApplicationState::Running);
    master.stop().await;
}

/// As much of JSON Schema as the document uses, and stricter: what it does not name must not be there.
fn check(document: &Value, schema: &Value, value: &Value, at: &str) {
    if let Some(reference) = schema["$ref"].as_str() {
        let target = document.pointer(reference.strip_prefix('#').unwrap());
        return check(document, target.unwrap_or_else(|| panic!("{at}: no {reference}")), value, at);
    }
    if let Some(allowed) = schema["enum"].as_array() {
        assert!(allowed.contains(value), "{at}: {value} is none of {allowed:?}");
        return;
    }
    match schema["type"].as_str().unwrap_or_else(|| panic!("{at}: {schema}")) {
        "string" => assert!(value.is_string(), "{at}: {value}"),
        "integer" => assert!(value.is_u64() || value.is_i64(), "{at}: {value}"),
        "number" => assert!(value.is_number(), "{at}: {value}"),
        "boolean" => assert!(value.is_boolean(), "{at}: {value}"),
        "array" => {
            for (n, item) in value.as_array().unwrap_or_else(|| panic!("{at}: {value}")).iter().enumerate() {
                check(document, &schema["items"], item, &format!("{at}[{n}]"));
            }
        }
        "object" => {
            let fields = value.as_object().unwrap_or_else(|| panic!("{at}: {value}"));
            for required in schema["required"].as_array().into_iter().flatten() {
                assert!(fields.contains_key(required.as_str().unwrap()), "{at}: {required} is missing");
            }
            for (name, value) in fields.iter().filter(|_| schema["properties"].is_object()) {
                let property = &schema["properties"][name];
                assert!(property.is_object(), "{at}: {name} is not in the schema");
                check(document, property, value, &format!("{at}.{name}"));
            }
        }
        other => panic!("{at}: {other}"),
    }
}

#[tokio::test]
async fn every_answer_is_as_the_document_says() {
    let (master, _worker, submitted) = running().await;
    let document = get(&master, "/api/firesteel/v1/openapi.json").await;
    master.knows("all features", |p| p.state.feature_level() == FEATURE_LEVEL).await;
    assert_eq!(document["openapi"], "3.1.0");
    let waiting = master.submit(client_spec(9)).await.unwrap().application_id;
    let held = master.submit(client_spec(9)).await.unwrap().application_id;
    let id = submitted.application_id.as_str();
    // Enough for one of everything: four cores of the worker are granted, so the last one waits.
    let mut asked = std::collections::BTreeSet::new();
    let mut ask = async |method: &str, path: &str, template: &str, expected: u16| -> Value {
        // A body follows the path.
        let (path, sent) = path.split_once(' ').unwrap_or((path, ""));
        let (code, body) = master.http(method, &format!("/api/firesteel/v1{path}"), &[], sent).await;
        assert_eq!(code, expected, "{method} {path}: {body}");
        let operation = &document["paths"][template][method.to_ascii_lowercase()];
        assert!(operation.is_object(), "{method} {template} is not in the document");
        asked.insert(format!("{method} {template}"));
        let response = match operation["responses"].get(code.to_string()) {
            Some(response) => response,
            None => &operation["responses"]["default"],
        };
        let content = response["content"].as_object().unwrap();
        let (kind, schema) = content.iter().next().unwrap();
        let value = match kind.as_str() {
            "application/json" => {
                serde_json::from_str(&body).unwrap_or_else(|e| panic!("{path}: {e}: {body}"))
            }
            _ => json!(body),
        };
        check(&document, &schema["schema"], &value, path);
        value
    };
    ask("GET", "/openapi.json", "/openapi.json", 200).await;
    ask("GET", "/masters", "/masters", 200).await;
    ask("GET", "/workers", "/workers", 200).await;
    ask("GET", "/workers/worker-1", "/workers/{id}", 200).await;
    ask("GET", "/workers/nobody", "/workers/{id}", 404).await;
    let one = ask("GET", &format!("/applications/{id}"), "/applications/{id}", 200).await;
    assert_eq!(one["jobs"][0]["stages"][1]["tasks"][3]["bytes"], 300);
    ask("GET", "/applications/app-0", "/applications/{id}", 404).await;
    ask("GET", &format!("/applications/{id}/events"), "/applications/{id}/events", 200).await;
    ask("POST", &format!("/applications/{held}/hold"), "/applications/{id}/hold", 200).await;
    ask("POST", &format!("/applications/{id}/hold"), "/applications/{id}/hold", 409).await;
    let shown = ask("GET", &format!("/applications/{held}"), "/applications/{id}", 200).await;
    assert_eq!(shown["held_by"], "anonymous");
    assert!(shown["message"].as_str().unwrap().starts_with("Held by anonymous"), "{shown}");
    let cluster = ask("GET", "/cluster", "/cluster", 200).await;
    assert_eq!((&cluster["role"], &cluster["applications"]["held"]), (&json!("leader"), &json!(1)));
    let all = ask("GET", "/applications?state=waiting,running&user=ana&limit=2", "/applications", 200).await;
    assert_eq!((&all["total"], all["applications"].as_array().unwrap().len()), (&json!(3), 2));
    let resumed =
        ask("POST", &format!("/applications/{held}/resume"), "/applications/{id}/resume", 200).await;
    assert_eq!(resumed["application_id"], held);
    ask("POST", &format!("/applications/{held}/resume"), "/applications/{id}/resume", 409).await;
    ask("POST", &format!("/applications/{waiting}/kill"), "/applications/{id}/kill", 200).await;
    ask("POST", &format!("/applications/{waiting}/kill"), "/applications/{id}/kill", 409).await;
    for by in ["user", "application", "queue", "day"] {
        let rows = ask("GET", &format!("/usage?by={by}"), "/usage", 200).await;
        assert!(!rows.as_array().unwrap().is_empty(), "{by}");
    }
    ask("GET", "/usage?by=moon", "/usage", 400).await;
    assert_eq!(ask("GET", "/usage?to=2001-01-01", "/usage", 200).await, json!([]));
    ask("GET", "/usage?from=yesterday", "/usage", 400).await;
    assert_eq!(ask("GET", "/queues", "/queues", 200).await[0]["name"], "default");
    ask("GET", "/standing", "/standing", 200).await;
    let source =
        r#"/sources {"name":"a","servers":"h:1","topic":"t","options":{"kafka.sasl.jaas.config":"hunter2"}}"#;
    assert_eq!(ask("POST", source, "/sources", 201).await["options"]["kafka.sasl.jaas.config"], "***");
    let sync = |name: &str, location: &str| {
        let conf = json!({"spark.sql.warehouse.dir": "/w"});
        format!(
            "/syncs {}",
            json!({"name": name, "source": "a", "table": name, "location": location, "conf": conf})
        )
    };
    assert_eq!(ask("POST", &sync("s", "/lake/s"), "/syncs", 201).await["state"], "stopped");
    ask("POST", &sync("inside", "/lake/s/t"), "/syncs", 409).await;
    ask("POST", r#"/syncs {"nmae":"s"}"#, "/syncs", 400).await;
    ask("PATCH", r#"/sources/a {"name":"b"}"#, "/sources/{name}", 200).await;
    assert_eq!(ask("GET", "/sources", "/sources", 200).await[0]["syncs"], json!(["s"]));
    ask("GET", "/sources/a", "/sources/{name}", 404).await;
    ask("POST", "/sources/a/sample", "/sources/{name}/sample", 404).await;
    ask("DELETE", "/sources/b", "/sources/{name}", 409).await;
    ask("POST", "/syncs/s/start", "/syncs/{name}/start", 200).await;
    assert_eq!(ask("GET", "/syncs/s", "/syncs/{name}", 200).await["state"], "starting");
    ask("POST", "/syncs/s/stop", "/syncs/{name}/stop", 200).await;
    assert_eq!(ask("GET", "/syncs", "/syncs", 200).await[0]["source"], "b");
    let altered = ask("PATCH", r#"/syncs/s {"cores":2}"#, "/syncs/{name}", 200).await;
    assert_eq!(altered["definition"]["cores"], 2);
    ask("PATCH", r#"/syncs/s {"copies_again":true}"#, "/syncs/{name}", 400).await;
    let verifying = ask("POST", "/syncs/s/verify", "/syncs/{name}/verify", 200).await;
    ask("POST", "/syncs/s/verify", "/syncs/{name}/verify", 409).await;
    let kill = format!("/applications/{}/kill", verifying["application"].as_str().unwrap());
    ask("POST", &kill, "/applications/{id}/kill", 200).await;
    ask("DELETE", "/syncs/s", "/syncs/{name}", 200).await;
    ask("DELETE", "/sources/b", "/sources/{name}", 200).await;
    let demand = ask("GET", "/demand", "/demand", 200).await;
    assert!(demand["wanted_cores"].as_u64() > Some(0) && demand["idle"] == json!([]), "{demand}");
    ask("POST", "/workers/worker-1/drain", "/workers/{id}/drain", 200).await;
    ask("POST", "/workers/worker-1/undrain", "/workers/{id}/undrain", 200).await;
    ask("POST", "/artifacts", "/artifacts", 201).await;
    master.finish(&submitted, true).await.unwrap();
    master.recorded(id).await;
    let ended = ask("GET", &format!("/applications/{id}"), "/applications/{id}", 200).await;
    assert_eq!(ended["jobs"], one["jobs"], "from the record, the same");

    let described = document["paths"].as_object().unwrap().iter().flat_map(|(path, item)| {
        item.as_object().unwrap().keys().map(move |method| format!("{} {path}", method.to_ascii_uppercase()))
    });
    assert_eq!(
        described.collect::<std::collections::BTreeSet<_>>(),
        asked,
        "what the document names and no one asks"
    );
    let (code, body) = master.http("DELETE", "/api/firesteel/v1/cluster", &[], "").await;
    assert!(code == 405 && body.contains("\"error\""), "{code} {body}");
    master.stop().await;
}
