//! Streams and syncs over a real Kafka. Most assertions are in the scripts of `tests/pyspark/kafka`.

use firesteel_tests::axe::Axe;
use firesteel_tests::chromium::{Browser, Look, program};
use firesteel_tests::cluster::{Cluster, Started, binary};
use firesteel_tests::kafka::{Broker, USER};
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::pyspark::{file, printed, submit, with_workers};
use firesteel_tests::status::{ask, named_application, status};
use firesteel_tests::{Share, pytest, rounds};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(180);

fn start() -> Option<(Cluster, Broker)> {
    with_workers(Cluster::start_with(0, 8, "16g"), 1).zip(Broker::start())
}

fn python(broker: &Broker, code: &str) {
    printed(broker.python().args(["-c", &format!("from broker import *\n{code}")]));
}

#[test]
fn scripts_read_and_write_kafka_as_in_spark() {
    let Some((cluster, broker)) = start() else { return };
    let mut script = submit(&cluster, &["--master", "local[2]"], &file("kafka/answers.py"));
    script.arg(cluster.dir().join("answers")).envs(broker.variables());
    assert_eq!(printed(&mut script), std::fs::read_to_string(file("kafka/answers.txt")).unwrap());

    python(&broker, "create('deliveries')");
    let mut command = submit(&cluster, &["--conf", "spark.sql.files.openCostInBytes=0"], &pytest::runner());
    pytest::assert_passes(command.envs(broker.variables()), "kafka/test_edges.py", Share::half());

    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/examples/delivery-estimates.py");
    let mut example = submit(&cluster, &["--deploy-mode", "cluster"], &example);
    let shown = printed(example.args([&broker.servers(), "deliveries"]).arg(cluster.dir().join("example")));
    assert!(shown.contains("|   sofa|Oslo|   9|    1|"), "{shown}");
}

#[test]
fn syncs_map_fields_and_merge_changes() {
    assert_syncs_pass("kafka/test_syncs.py");
}

#[test]
fn syncs_compact_and_expire_their_tables() {
    assert_syncs_pass("kafka/test_upkeep.py");
}

#[test]
fn syncs_widen_their_columns_and_tell_what_they_do() {
    assert_syncs_pass("kafka/test_sync_columns.py");
}

#[test]
fn syncs_follow_debezium() {
    assert_syncs_pass("kafka/test_debezium.py");
}

fn assert_syncs_pass(tests: &str) {
    let Some((cluster, broker)) = start() else { return };
    let warehouse = format!("--conf=spark.sql.warehouse.dir={}/warehouse", cluster.dir().display());
    let mut script = submit(&cluster, &["--master", "local", &warehouse], &pytest::runner());
    script.env("SUBMIT", binary("submit")).env("CLUSTER", &cluster.url).envs(broker.variables());
    script.env("WEB_UI", cluster.ui());
    pytest::assert_passes(script.env("SYNC_COMMITS", rounds("0", "5000")), tests, Share::half());
}

#[test]
fn tables_have_each_message_once_whoever_is_killed() {
    const SYNCS: [&str; 3] = ["delta", "iceberg", "paimon"];
    let Some((mut cluster, mut broker)) = start() else { return };
    let warehouse = cluster.dir().join("warehouse");
    let mut sender =
        Started::of(broker.python().arg(file("kafka/numbered.py")).arg(&warehouse).stdin(Stdio::piped()));
    let mut said = BufReader::new(sender.stdout()).lines().map_while(Result::ok);
    assert_eq!(said.next().as_deref(), Some("sending"));

    let (servers, password) = (broker.secured_servers(), broker.password().to_owned());
    let syncs = SYNCS.map(|name| {
        format!("CREATE SYNC {name} FROM shop INTO db.{name} USING {name} EVERY '2 s'; START SYNC {name};")
    });
    let script = format!(
        "conf spark.sql.warehouse.dir={};
         CREATE SOURCE shop TYPE kafka SERVERS '{servers}' TOPIC 'numbered' OPTIONS (
           kafka.security.protocol 'SASL_SSL', kafka.sasl.mechanism 'SCRAM-SHA-512', kafka.ssl.truststore.location '{}',
           kafka.sasl.jaas.config 'a.Module required username=\"{USER}\" password=\"{password}\";');
         {}",
        warehouse.display(),
        broker.ca_file().display(),
        syncs.concat()
    );
    printed(&mut cluster.submit([cluster.script("syncs.sql", &script)]));
    let mut always =
        submit(&cluster, &["--always", "--name", "script", "--num-executors", "1"], &file("kafka/always.py"));
    printed(always.arg(broker.servers()).arg(&warehouse));

    let goes_on = |cluster: &Cluster, name: &str| {
        let figures = || {
            let sync = ask(cluster, &["sync", "status", name])[0].take();
            assert_ne!(sync["state"], "failed", "{sync}");
            (sync["run"].clone(), sync["messages"].as_u64().unwrap_or(0), sync)
        };
        let before = figures();
        wait_for(&format!("a commit of {name}"), LIMIT, || match figures() {
            (run, messages, _) if messages > if run == before.0 { before.1 } else { 0 } => Ok(()),
            (.., sync) => Err(sync.to_string()),
        });
    };
    SYNCS.iter().for_each(|name| goes_on(&cluster, name));
    for round in 0..rounds(5, 200) {
        let mut chance = DefaultHasher::new();
        round.hash(&mut chance);
        let chance = chance.finish() as usize;
        let kill = |kind: &str| {
            let processes = cluster.engines(kind);
            processes
                .get(chance / 7 % processes.len().max(1))
                .into_iter()
                .for_each(|process| procs::kill(process.pid, Signal::KILL));
        };
        // All syncs commit at about the same time, so the others are in the middle of theirs.
        match if round < 5 { round } else { chance % 11 } {
            0 => broker.restart(),
            1 => cluster.restart_worker(0),
            2 => cluster.restart_master(),
            3 | 5..=7 => kill("executor"),
            _ => kill("driver"),
        }
        goes_on(&cluster, SYNCS[chance / 3 % 3]);
    }

    let run = ask(&cluster, &["sync", "status", "delta"])[0]["run"].as_str().unwrap().to_owned();
    let routes = [
        "/streams",
        "/source/shop",
        "/source/shop/edit",
        "/sync/delta",
        "/events",
        &format!("/app/{run}"),
        "/api/firesteel/v1/sources",
    ];
    let mut places = Vec::from(routes.map(|route| cluster.get(&cluster.ui(), route).unwrap()));
    places.extend([
        cluster.logs(),
        status(&cluster, &run).to_string(),
        ask(&cluster, &["source"]).to_string(),
    ]);
    for process in cluster.payloads() {
        let variables = std::fs::read(format!("/proc/{}/environ", process.pid)).unwrap_or_default();
        places.push(process.command + &String::from_utf8_lossy(&variables));
    }
    assert_eq!(places.iter().flat_map(|text| text.lines()).find(|line| line.contains(&password)), None);

    drop(sender.stdin());
    assert_eq!(said.next().as_deref(), Some("each message once"));
    printed(&mut cluster.submit(["standing", "stop", "script"]));
    assert_eq!(ask(&cluster, &["standing"])[0]["always_state"], "stopped");
    assert_ne!(named_application(&cluster, "script")["state"], "RUNNING");
}

async fn look_at(browser: &mut Browser, name: &str) {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("screenshots");
    std::fs::create_dir_all(&dir).unwrap();
    browser.screenshot(&dir.join(format!("streams-{name}.png"))).await;
    if let Some(axe) = Axe::find() {
        assert_eq!(axe.look_at(browser).await, [""; 0], "{name}");
    }
}

async fn fill(browser: &mut Browser, values: &[(&str, &str)]) {
    for (name, value) in values {
        browser
            .eval(&format!("document.getElementsByName({})[0].value = {}", json!(name), json!(value)))
            .await;
    }
}

async fn text(browser: &mut Browser) -> String {
    browser.eval("document.querySelector('main').innerText").await.as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sync_is_made_in_the_browser() {
    let Some(((mut cluster, broker), chromium)) = start().zip(program("the form of a sync")) else { return };
    cluster.master_args.push(format!("--warehouse={}/warehouse", cluster.dir().display()));
    cluster.restart_master();
    let order =
        "{'id': 1, 'amount': 19.9, 'note': '<b>x</b>', 'device': {'os': {'name': 'linux'}, 'lang': 'en'}}";
    python(&broker, &format!("create('orders'); send('orders', {order})"));
    let mut browser = Browser::start(&chromium).await;
    browser.look(Look { dark: false, width: 1280, script: true }).await;
    browser.open(&format!("{}/streams", cluster.ui())).await;
    browser.follow("New source").await;
    let (servers, authority) = (broker.secured_servers(), std::fs::read_to_string(broker.ca_file()).unwrap());
    let login = [
        ("kafka.security.protocol", "SASL_SSL"),
        ("kafka.ssl.truststore.certificates", &authority),
        ("user", USER),
    ];
    fill(
        &mut browser,
        &[&login[..], &[("name", "shop"), ("servers", &servers), ("topic", "orders"), ("password", "wrong")]]
            .concat(),
    )
    .await;
    look_at(&mut browser, "new-source").await;
    browser.follow("Save").await;
    browser.follow("Sample it and create a sync").await;
    assert!(text(&mut browser).await.contains("refuses the login"));

    browser.open(&format!("{}/source/shop/edit", cluster.ui())).await;
    fill(&mut browser, &[("user", USER), ("password", broker.password())]).await;
    browser.follow("Save").await;
    look_at(&mut browser, "source").await;
    browser.follow("Sample it and create a sync").await;
    assert!(text(&mut browser).await.contains(r#""note": "<b>x</b>""#));
    browser.follow("Level 2").await;
    let columns =
        browser.eval("[...document.querySelectorAll('[name^=column]')].map((input) => input.value)").await;
    assert_eq!(columns, json!(["id", "amount", "note", "device_os", "device_lang", ""]));
    fill(
        &mut browser,
        &[
            ("column.1", "price"),
            ("type.1", "DECIMAL(18,2)"),
            ("table", "sales.orders"),
            ("every", "1 second"),
        ],
    )
    .await;
    browser.follow("Update the statement").await;
    look_at(&mut browser, "new-sync").await;
    browser.follow("Create and start").await;
    browser.until("document.querySelector('#figures')?.innerText.includes('Last batch')").await;
    python(&broker, &format!("send('orders', {order})"));
    browser.until("document.querySelector('#charts')").await;
    look_at(&mut browser, "sync").await;

    browser.follow("Query in the console").await;
    browser.follow("Run").await;
    browser.until("document.querySelector('#results')?.innerText.includes('2 rows')").await;
    assert!(text(&mut browser).await.contains("price"));
    browser.open(&format!("{}/source/shop", cluster.ui())).await;
    browser.follow("Delete …").await;
    browser.follow("Delete it").await;
    assert!(text(&mut browser).await.contains("is read by shop"));
    look_at(&mut browser, "refused").await;
    browser.open(&format!("{}/streams", cluster.ui())).await;
    look_at(&mut browser, "list").await;

    let query: Value = named_application(&cluster, "shop")["streams"][0].take();
    let id = named_application(&cluster, "shop")["id"].take();
    browser
        .open(&format!(
            "{}/app/{}/stream/{}",
            cluster.ui(),
            id.as_str().unwrap(),
            query["run_id"].as_str().unwrap()
        ))
        .await;
    assert!(text(&mut browser).await.contains("Batch time"));
    browser.close().await;
}
