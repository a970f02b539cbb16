//! Applications whose executors come and go with their work.

use firesteel_proto::channel::Channel;
use firesteel_proto::v1::driver_message::Kind;
use firesteel_proto::v1::{self, client_client::ClientClient, drivers_client::DriversClient};
use firesteel_tests::cluster::{Cluster, Started, executor_number};
use firesteel_tests::hold;
use firesteel_tests::procs::wait_for;
use firesteel_tests::status::{ask, items, named_application, stages, status};
use firesteel_tests::suite::ones;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

const LIMIT: Duration = Duration::from_secs(60);

/// The test itself as a driver.
struct Driver {
    application: v1::SubmitApplicationResponse,
    messages: mpsc::Sender<v1::DriverMessage>,
    updates: tonic::Streaming<v1::DriverUpdate>,
    channel: Channel,
}

type Connection = (mpsc::Sender<v1::DriverMessage>, tonic::Streaming<v1::DriverUpdate>);

async fn attach(channel: &Channel, application: &v1::SubmitApplicationResponse) -> Connection {
    let hello = v1::DriverHello {
        application_id: application.application_id.clone(),
        token: application.token.clone(),
        executors: None,
    };
    let (messages, outbound) = mpsc::channel(4);
    messages.send(v1::DriverMessage { kind: Some(Kind::Hello(hello)) }).await.expect("room");
    let attached = DriversClient::new(channel.clone()).attach(ReceiverStream::new(outbound)).await;
    (messages, attached.expect("a stream").into_inner())
}

impl Driver {
    /// Submits a client-mode application with `executors` and attaches to the master as its driver.
    async fn start(cluster: &Cluster, executors: u32) -> Self {
        let channel = cluster.ask_masters().leader().await.expect("a leader").channel;
        let spec = v1::ApplicationSpec {
            name: "idle".into(),
            user: "ana".into(),
            deploy_mode: v1::DeployMode::Client.into(),
            resource: "idle.sql".into(),
            output: v1::OutputFormat::Csv.into(),
            driver: Some(v1::Resources { cores: 0, memory_mib: 512 }),
            executor: Some(v1::Resources { cores: 1, memory_mib: 512 }),
            executors: Some(v1::application_spec::Executors::ExecutorCount(executors)),
            ..Default::default()
        };
        let request = v1::SubmitApplicationRequest { spec: Some(spec), ..Default::default() };
        let submitted = ClientClient::new(channel.clone()).submit_application(request).await;
        let application = submitted.expect("a submission").into_inner();
        let (messages, updates) = attach(&channel, &application).await;
        Self { application, messages, updates, channel }
    }

    /// Says the wish, and waits until exactly these executors run. A real driver says it again on a new stream, too.
    async fn gets(&mut self, wish: v1::ExecutorWish, numbers: &[u32]) {
        let running = async {
            loop {
                // A stream that has ended says why below.
                let _ =
                    self.messages.send(v1::DriverMessage { kind: Some(Kind::Executors(wish.clone())) }).await;
                while let Ok(Some(update)) =
                    self.updates.message().await.inspect_err(|why| eprintln!("{why}"))
                {
                    assert!(!update.stop, "{update:?}");
                    let runs = |e: &&v1::ExecutorInfo| e.state() == v1::ExecutorState::Running;
                    if update.executors.iter().filter(runs).map(|e| e.number).eq(numbers.iter().copied()) {
                        return;
                    }
                }
                (self.messages, self.updates) = attach(&self.channel, &self.application).await;
            }
        };
        tokio::time::timeout(LIMIT, running).await.unwrap_or_else(|_| panic!("never had {numbers:?}"));
    }

    async fn finish(self) {
        let request = v1::FinishRequest {
            application_id: self.application.application_id,
            token: self.application.token,
            success: true,
            ..Default::default()
        };
        DriversClient::new(self.channel).finish(request).await.expect("the end");
    }
}

#[test]
fn an_executor_that_is_given_back_serves_another_application() {
    let cluster = Cluster::start(1, 2);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let mut driver = runtime.block_on(Driver::start(&cluster, 2));
    runtime.block_on(driver.gets(v1::ExecutorWish::default(), &[0, 1]));
    let id = driver.application.application_id.clone();

    let script = cluster.script("other.sql", "SELECT 6 * 7 AS answer;\n");
    let flags =
        ["--deploy-mode", "cluster", "--num-executors", "1", "--executor-memory", "512m", "-o", "csv"];
    let other = Started::of(cluster.submit(flags).arg(&script));
    let reason = format!("Fits when {id} releases 1 core");
    wait_for("the reason why the other waits", LIMIT, || {
        let listed = named_application(&cluster, "other.sql");
        match listed["message"].as_str() {
            Some(message) if message.contains(&reason) => Ok(()),
            _ => Err(listed.to_string()),
        }
    });

    runtime.block_on(driver.gets(v1::ExecutorWish { released: vec![1], ..Default::default() }, &[0]));
    let run = other.finish();
    assert_eq!((run.code, run.stdout.as_str()), (0, "answer\n42\n"), "{}\n{}", run.stderr, cluster.logs());
    wait_for(
        "the end of the executor that was given back",
        LIMIT,
        || match &cluster.engines("executor")[..] {
            [left] if left.command.contains(&id) && executor_number(left) == Some(0) => Ok(()),
            _ => Err(format!("{:?}\n{}", cluster.payloads(), status(&cluster, &id))),
        },
    );
    let listed = status(&cluster, &id);
    assert_eq!((&listed["state"], &listed["executor_target"]), (&"RUNNING".into(), &1.into()), "{listed}");

    runtime.block_on(driver.gets(v1::ExecutorWish { maximum: Some(2), ..Default::default() }, &[0, 2]));
    runtime.block_on(driver.finish());
    cluster.assert_clean();
}

/// Many map tasks that stand still by the first signals, then one reduce task that does by the second.
fn two_waves(cluster: &Cluster, flags: &str) -> (Started, [std::path::PathBuf; 2]) {
    let table = ones(cluster);
    let signals = ["map", "reduce"].map(|name| hold::signals(cluster, name));
    let [map, reduce] = signals.each_ref().map(|path| path.display());
    let sql = format!(
        "{table}SELECT test_hold(n, 60000, '{reduce}') AS n FROM (SELECT v, count(*) AS n FROM ones WHERE test_hold(v, 1, '{map}') > 0 GROUP BY v)"
    );
    let mut submit = cluster.submit(flags.split(' ').chain(["--name", "waves", "-o", "csv"]));
    for setting in
        ["test.functions=true", "staged.bytesPerTask=10k", "execution.mode=staged", "shuffle.inlineSize=0"]
    {
        submit.args(["--conf", &format!("firesteel.{setting}")]);
    }
    (Started::of(submit.args(["-e", &sql])), signals)
}

fn finish_without_a_repetition(cluster: &Cluster, waves: Started) -> serde_json::Value {
    let run = waves.finish();
    assert_eq!((run.code, &*run.stdout), (0, "n\n60000\n"), "{}", run.stderr);
    let status = named_application(cluster, "waves");
    assert!(stages(&status).count() >= 2 && stages(&status).all(|stage| stage["again"] == 0), "{status}");
    status
}

#[test]
fn a_bursty_application_grows_and_shrinks_computes_nothing_twice_and_is_billed() {
    let cluster = Cluster::start(3, 1);
    assert_eq!(cluster.run(["prices", "currency=EUR", "core-hour=3600"]).code, 0);
    let flags = "-c spark.dynamicAllocation.enabled=true -c spark.dynamicAllocation.schedulerBacklogTimeout=100ms -c spark.dynamicAllocation.executorIdleTimeout=1s";
    let (waves, [map, reduce]) = two_waves(&cluster, flags);
    hold::wait(&cluster, &map, 3);
    wait_for("a demand for more", LIMIT, || {
        let demand = cluster.get(&cluster.ui(), "/api/firesteel/v1/demand")?;
        if demand.contains("\"count\":") { Ok(()) } else { Err(demand) }
    });
    hold::go(&map);
    hold::wait(&cluster, &reduce, 1);
    wait_for("one executor left", LIMIT, || {
        let status = named_application(&cluster, "waves");
        let live = items(&status, "executors").filter(|executor| executor["ended_ms"].is_null()).count();
        if live == 1 && status["executor_target"] == 1 { Ok(()) } else { Err(status.to_string()) }
    });
    hold::go(&reduce);
    let status = finish_without_a_repetition(&cluster, waves);
    let ms = |executor: &serde_json::Value| {
        executor["ended_ms"].as_f64().unwrap() - executor["granted_ms"].as_f64().unwrap()
    };
    let (held, bill) =
        (items(&status, "executors").map(ms).sum::<f64>() / 1000.0, &ask(&cluster, &["usage"])[0]);
    assert!(
        ["core_seconds", "cost"].iter().all(|key| (bill[key].as_f64().unwrap() - held).abs() < 1e-6),
        "{held} {bill}"
    );
    assert!(
        bill["shuffle_bytes"].as_u64() > Some(0) && bill["storage_bytes"].as_u64() >= Some(120_000),
        "{bill}"
    );
    assert_eq!(ask(&cluster, &["usage", "--to", "2001-01-01"]), serde_json::json!([]));
    cluster.assert_clean();
}

#[test]
fn a_drain_moves_executors_away_while_the_query_runs() {
    assert_executors_move(|cluster| {
        assert_eq!(
            cluster.run(["workers", "drain", &cluster.workers[0].ready_text("worker_id"), "--detach"]).code,
            0
        );
    });
}

#[test]
fn sigterm_drains_a_worker_that_has_time_for_it() {
    assert_executors_move(|cluster| cluster.workers[0].signal(rustix::process::Signal::TERM));
}

fn assert_executors_move(drain: impl Fn(&Cluster)) {
    let mut cluster = Cluster::start(0, 2);
    cluster.worker_args.push("--drain-within=5m".to_owned());
    cluster.add_worker();
    cluster.worker_args.clear();

    let (waves, [map, reduce]) = two_waves(&cluster, "--num-executors 2");
    hold::wait(&cluster, &map, 2);
    cluster.add_worker();
    drain(&cluster);
    let count = |wanted: usize, of: &dyn Fn(&serde_json::Value) -> bool| {
        wait_for("executors that have moved", LIMIT, || {
            let status = named_application(&cluster, "waves");
            if items(&status, "executors").filter(|executor| of(executor)).count() >= wanted {
                Ok(())
            } else {
                Err(status.to_string())
            }
        })
    };
    count(4, &|executor| executor["state"] == "RUNNING");
    hold::go(&map);
    // The driver may have heard of the others too late for the task that stands still.
    count(1, &|executor| executor["message"] == "has left its worker, which is being drained");
    hold::go(&reduce);
    finish_without_a_repetition(&cluster, waves);
    assert_eq!(cluster.workers[0].wait().code(), Some(0));
}

/// Its tasks stand still, so the other can only run if one of them is interrupted.
#[test]
fn a_busy_application_shrinks_for_one_that_waits() {
    let cluster = Cluster::start(2, 1);
    let flags = "-c spark.dynamicAllocation.enabled=true -c spark.dynamicAllocation.initialExecutors=2";
    let (waves, [map, reduce]) = two_waves(&cluster, flags);
    hold::wait(&cluster, &map, 2);

    let other =
        cluster.run(["--num-executors=1", "--timeout=60s", "-o", "csv", "-e", "SELECT 6 * 7 AS answer"]);
    assert_eq!((other.code, other.stdout.as_str()), (0, "answer\n42\n"), "{}", other.stderr);
    hold::go(&map);
    hold::go(&reduce);
    let run = waves.finish();
    assert_eq!((run.code, &*run.stdout), (0, "n\n60000\n"), "{}", run.stderr);
}

#[test]
fn a_query_is_pipelined_while_its_application_is_alone_and_gives_way_in_stages() {
    let cluster = Cluster::start(2, 1);
    let table = ones(&cluster);
    let [growing, alone] = ["growing", "alone"].map(|name| hold::signals(&cluster, name));
    let count = |signals: &std::path::Path| {
        format!("SELECT count(*) AS n FROM ones WHERE test_hold(v, 1, '{}') > 0;", signals.display())
    };
    // Rows to be cached are made in stages, which bring a second executor.
    let sql = format!("{table}CACHE TABLE counted AS {} {}", count(&growing), count(&alone));
    let mut submit = cluster.submit(["--name", "counts", "-o", "csv", "-e", &sql]);
    for setting in [
        "spark.dynamicAllocation.enabled=true",
        "spark.dynamicAllocation.schedulerBacklogTimeout=100ms",
        "firesteel.test.functions=true",
        "firesteel.scan.bytesPerPartition=10k",
    ] {
        submit.args(["--conf", setting]);
    }
    let counts = Started::of(&mut submit);
    let wait_for_mode = |mode: &str| {
        wait_for(mode, LIMIT, || {
            let status = named_application(&cluster, "counts").to_string();
            if status.contains(mode) { Ok(()) } else { Err(status) }
        })
    };
    hold::wait(&cluster, &growing, 2);
    hold::go(&growing);
    hold::wait(&cluster, &alone, 2);
    wait_for_mode("pipelined (auto");

    let other =
        cluster.run(["--num-executors=1", "--timeout=60s", "-o", "csv", "-e", "SELECT 6 * 7 AS answer"]);
    assert_eq!((other.code, other.stdout.as_str()), (0, "answer\n42\n"), "{}", other.stderr);
    wait_for_mode("given back to others");
    hold::go(&alone);
    let run = counts.finish();
    assert_eq!((run.code, &*run.stdout), (0, "n\n60000\n"), "{}", run.stderr);
}
