//! Errors, plans, settings and sources are their owner's.

use crate::rights::{MASTER_SOURCES, WORKER_SOURCES, routes};
use firesteel_security::{OwnerRules, set_owners};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::port::Port;
use firesteel_tests::procs::wait_for;
use firesteel_tests::status::{ask, status};
use firesteel_tests::{pyspark, web};
use std::time::Duration;

/// Stands for a row's value or a constant.
const VALUE: &str = "lovelace";
const PASSWORD: &str = "hunter2";

/// All that a user can fetch, each answer with what was asked.
fn everything(cluster: &Cluster, user: &str) -> Vec<(String, String)> {
    let listed = ask(cluster, &["list"]);
    let ids = Vec::from_iter(listed.as_array().unwrap().iter().map(|app| app["id"].as_str().unwrap()));

    let run_of = |id: &&str| status(cluster, id)["streams"][0]["run_id"].as_str().unwrap_or("0").to_owned();
    let runs = Vec::from_iter(ids.iter().map(run_of));

    let mut paths = std::collections::BTreeSet::new();
    // Streams have the same pages, and do not end.
    for route in routes(MASTER_SOURCES)
        .iter()
        .filter_map(|route| route.strip_prefix("GET "))
        .filter(|path| !path.ends_with("/follow") && *path != "/sql/catalog")
    {
        for (id, run) in ids.iter().zip(&runs) {
            let parts = route.split('/').map(|part| match part {
                "{id}" => *id,
                "{run}" => run.as_str(),
                "{name}" => "shop",
                "{process}" => "driver-0",
                "{format}" => "csv",
                "{number}" | "{stage}" => "1",
                _ if part.starts_with('{') => "0",
                _ => part,
            });
            paths.insert(Vec::from_iter(parts).join("/"));
        }
    }
    let pages = paths.into_iter().map(|path| {
        let page = web::ask(&cluster.ui(), &path, web::Ask::Get, cluster.security(user).as_deref());
        (path, page.unwrap())
    });

    let worker = cluster.workers[0].ready_text("ui");
    let worker_pages = routes(WORKER_SOURCES).into_iter().map(|route| {
        let path = route.strip_prefix("GET ").unwrap();
        let page =
            web::ask(worker.trim_end_matches('/'), path, web::Ask::Get, cluster.security(user).as_deref());
        (format!("the worker's {path}"), page.unwrap())
    });

    let lists = ["list", "standing", "source", "sync", "sync status shop"].map(str::to_owned);
    let commands = ids.iter().map(|id| format!("status {id}")).chain(lists).map(|command| {
        let run = cluster.run_as(user, &Vec::from_iter(command.split(' ').chain(["-o", "json"])));
        (command, run.stdout + &run.stderr)
    });
    pages.chain(worker_pages).chain(commands).collect()
}

fn start() -> Cluster {
    Cluster::start_for_team(&["ana", "ben"])
}

/// What it has printed, or why it has failed.
fn sql(cluster: &Cluster, user: &str, script: &str) -> Result<String, String> {
    let run = cluster.run_as(user, &["-e", script]);
    if run.code == 0 { Ok(run.stdout + &run.stderr) } else { Err(run.stderr) }
}

fn source(port: &Port) -> String {
    format!(
        "CREATE SOURCE shop TYPE postgresql SERVERS '127.0.0.1:{}' DATABASE 'd' TABLE 't' OPTIONS (user '{VALUE}', password '{PASSWORD}')",
        port.number()
    )
}

#[test]
fn no_marked_text_of_a_failed_job_reaches_another_user() {
    let Some(cluster) = pyspark::with_workers(start(), 1) else { return };
    let python = format!(
        "from pyspark.sql import SparkSession
def save(rows):
    raise ValueError(dict(name='{VALUE}', password='{PASSWORD}'))
SparkSession.builder.getOrCreate().range(1).foreachPartition(save)"
    );
    let stream = format!(
        "from pyspark.sql import SparkSession
ticks = SparkSession.builder.getOrCreate().readStream.format('rate-micro-batch').load(rowsPerBatch=1)
ticks.selectExpr('raise_error(\"{VALUE}\" || value)').writeStream.format('console').start().awaitTermination()"
    );
    for (file, script) in [
        ("cast.sql", format!("SELECT int(concat('{VALUE}', id)) FROM range(9) GROUP BY 1")),
        (
            "comma.sql",
            format!("CREATE TEMPORARY VIEW v USING jdbc OPTIONS (user '{VALUE}' password '{PASSWORD}')"),
        ),
        ("raises.py", python),
        ("stream.py", stream),
    ] {
        let script = cluster.script(file, &script);
        let setting = format!("--conf=spark.my.customer={VALUE}");
        let rest = [script.to_str().unwrap(), VALUE];
        let rest = &rest[..if file.ends_with("py") { 2 } else { 1 }];
        let run = cluster
            .run_as("ana", &[&["--deploy-mode=cluster", "--num-executors=1", &setting][..], rest].concat());
        assert!(run.code == 1 && run.stderr.contains(VALUE), "{run:?}");
    }
    sql(&cluster, "ana", &format!("SELECT {VALUE}")).unwrap_err();

    let closed = Port::take();
    sql(&cluster, "ana", &format!("{}; CREATE SYNC shop FROM shop INTO t; START SYNC shop", source(&closed)))
        .unwrap();
    wait_for("the sync to fail", Duration::from_secs(60), || {
        let said = sql(&cluster, "ben", "DESCRIBE SYNC shop")?;
        if said.contains("only its owner sees") { Ok(()) } else { Err(said) }
    });
    sql(&cluster, "ana", "STOP SYNC shop").unwrap();

    let having = |answers: &[(String, String)], text: &str| {
        Vec::from_iter(
            answers.iter().filter(|(_, answer)| answer.contains(text)).map(|(asked, _)| asked.clone()),
        )
    };
    let own = everything(&cluster, "ana");
    assert!(having(&own, VALUE).len() > 20);
    let with_password = having(&own, PASSWORD);
    assert!(with_password.iter().all(|asked| asked.contains("/log/")), "{with_password:?}");

    for user in ["ben", "view"] {
        let seen = everything(&cluster, user);
        assert_eq!([VALUE, PASSWORD].map(|text| having(&seen, text)).concat(), [""; 0], "{user}");
        assert!(having(&seen, "[CAST_INVALID_INPUT]").contains(&"/apps".to_owned()));
    }

    // As in a directory of release 0.3.
    set_owners(&cluster.security("").unwrap(), OwnerRules::Applications).unwrap();
    assert!(cluster.run_as("view", &["list", "-o", "json"]).stdout.contains(VALUE));
    assert!(cluster.run_as("view", &["doctor"]).stdout.contains("warn  owners"));
}

#[test]
fn a_source_is_its_owners_until_it_is_shared() {
    let cluster = start();
    let runs = |user, script: &str| sql(&cluster, user, script).unwrap();
    let is_refused =
        |script| assert!(sql(&cluster, "ben", script).unwrap_err().contains("belongs to ana"), "{script}");
    runs("ana", &source(&Port::take()));

    is_refused("SAMPLE SOURCE shop");
    is_refused("CREATE SYNC mine FROM shop INTO t");
    is_refused("GRANT USAGE ON SOURCE shop TO ben");

    runs("ana", "GRANT USAGE ON SOURCE shop TO ben");
    assert!(runs("ben", "SHOW GRANTS ON SOURCE shop").contains("USAGE"));
    runs("ben", "CREATE SYNC mine FROM shop INTO t; CREATE SYNC idle FROM shop INTO u; START SYNC mine");

    runs("ana", "REVOKE USAGE ON SOURCE shop FROM ben");
    assert!(runs("ben", "DESCRIBE SYNC mine").contains("was revoked"));
    is_refused("START SYNC mine");
    is_refused("VERIFY SYNC mine");
    assert_eq!(cluster.run_as("ben", &["standing", "start", "mine"]).code, 3);

    runs("ana", "DROP SYNC idle; GRANT USAGE ON SOURCE shop TO PUBLIC");
    runs("ben", "START SYNC mine");
}
