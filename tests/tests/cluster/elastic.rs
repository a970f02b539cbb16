//! An application that needs less for a while: it gives back an executor that idles, another runs on it, and later it gets a new one.
//! The driver is this test.

use firesteel_proto::channel::Channel;
use firesteel_proto::v1::driver_message::Kind;
use firesteel_proto::v1::{self, client_client::ClientClient, drivers_client::DriversClient};
use firesteel_tests::cluster::{Cluster, Started, executor_number};
use firesteel_tests::procs::wait_for;
use firesteel_tests::status::{named_application, status};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

const LIMIT: Duration = Duration::from_secs(60);

struct Driver {
    application: v1::SubmitApplicationResponse,
    messages: mpsc::Sender<v1::DriverMessage>,
    updates: tonic::Streaming<v1::DriverUpdate>,
    channel: Channel,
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
        let request =
            v1::SubmitApplicationRequest { spec: Some(spec), key: String::new(), ticket: 0, timeout_ms: 0 };
        let submitted = ClientClient::new(channel.clone()).submit_application(request).await;
        let application = submitted.expect("a submission").into_inner();
        let hello = v1::DriverHello {
            application_id: application.application_id.clone(),
            token: application.token.clone(),
            executors: None,
        };
        let (messages, outbound) = mpsc::channel(4);
        messages.send(v1::DriverMessage { kind: Some(Kind::Hello(hello)) }).await.expect("room");
        let attached = DriversClient::new(channel.clone()).attach(ReceiverStream::new(outbound)).await;
        Self { application, messages, updates: attached.expect("a stream").into_inner(), channel }
    }

    async fn wish(&self, wish: v1::ExecutorWish) {
        self.messages.send(v1::DriverMessage { kind: Some(Kind::Executors(wish)) }).await.expect("sent");
    }

    /// Waits until exactly these executors run.
    async fn has(&mut self, numbers: &[u32]) {
        let running = async {
            loop {
                let update = self.updates.message().await.expect("no error").expect("an update");
                let runs = |e: &&v1::ExecutorInfo| e.state() == v1::ExecutorState::Running;
                let live = update.executors.iter().filter(runs).map(|e| e.number);
                if live.eq(numbers.iter().copied()) {
                    return;
                }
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
    runtime.block_on(driver.has(&[0, 1]));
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

    runtime.block_on(driver.wish(v1::ExecutorWish { released: vec![1], ..Default::default() }));
    let run = other.finish();
    assert_eq!((run.code, run.stdout.as_str()), (0, "answer\n42\n"), "{}\n{}", run.stderr, cluster.logs());
    let numbers = || cluster.engines("executor").iter().filter_map(executor_number).collect::<BTreeSet<_>>();
    wait_for("the end of the executor that was given back", LIMIT, || match numbers() {
        left if left == BTreeSet::from([0]) => Ok(()),
        left => Err(format!("{left:?}")),
    });
    let listed = status(&cluster, &id);
    assert_eq!((&listed["state"], &listed["executor_target"]), (&"RUNNING".into(), &1.into()), "{listed}");

    runtime.block_on(driver.wish(v1::ExecutorWish { maximum: Some(2), ..Default::default() }));
    runtime.block_on(driver.has(&[0, 2]));
    runtime.block_on(driver.finish());
    cluster.assert_clean();
}
