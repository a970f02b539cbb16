//! Tables in object stores: S3 as moto answers for it, and servers on a bad day.

use firesteel_tests::azure::Container;
use firesteel_tests::cluster::{Cluster, Run, Started, binary};
use firesteel_tests::hosts::write_parquet;
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::s3::{self, S3};
use firesteel_tests::stand_in::{Answer, Request, StandIn};
use firesteel_tests::suite::SPREAD_SMALL_TABLES;
use rustix::process::Signal;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Barrier, Mutex};
use std::time::Duration;

const MODES: [&str; 2] = ["pipelined", "staged"];

/// Runs a script whose tables are in S3 on a cluster.
fn submit(cluster: &Cluster, endpoint: &str, flags: &[&str], script: &Path) -> Run {
    let warehouse = format!("--conf=spark.sql.warehouse.dir={}/warehouse", cluster.dir().display());
    let mut submit = cluster.submit(["-o", "csv", &warehouse]);
    s3::reach(&mut submit, endpoint).args(flags).arg(script);
    Run::of(submit.output().expect("submit runs"))
}

/// Runs a script in one process. `conf` are options of stores.
fn local(endpoint: &str, conf: &[&str], sql: &str) -> Run {
    let dir = tempfile::tempdir().expect("temporary directory");
    let script = dir.path().join("script.sql");
    std::fs::write(&script, sql).expect("script");
    let mut command = Command::new(binary("firesteel-engine"));
    command.args(["local", "--output", "csv", "--cores", "2"]).arg(&script);
    let endpoint = format!("aws_endpoint={endpoint}");
    // With keys, whatever else is wrong, nobody asks the machine's cloud for some.
    let keys = ["aws_access_key_id=tests", "aws_secret_access_key=tests", "aws_allow_http=true", &endpoint];
    for option in keys.iter().chain(conf) {
        command.arg("--conf").arg(format!("firesteel.store.{option}"));
    }
    Run::of(command.output().expect("firesteel-engine runs"))
}

fn rows(run: &Run) -> &str {
    assert_eq!(run.code, 0, "{}", run.stderr);
    &run.stdout
}

#[test]
fn what_is_written_to_s3_is_read_from_there() {
    let Some(s3) = &S3::start() else { return };
    s3.make_bucket("written");
    let cluster = Cluster::start(2, 1);
    for mode in MODES {
        let script = cluster.script(
            "written.sql",
            &format!(
                "{SPREAD_SMALL_TABLES}INSERT OVERWRITE DIRECTORY 's3://written/{mode}/' USING parquet SELECT id, id % 3 AS k FROM range(1, 20001);
                 CREATE TEMPORARY VIEW t USING parquet OPTIONS (path 's3://written/{mode}/');
                 SELECT k, count(*) AS n, sum(id) AS s FROM t GROUP BY k ORDER BY k;
                 CREATE TABLE u_{mode} USING csv PARTITIONED BY (k) LOCATION 's3://written/{mode}-by-k/' AS SELECT k, id FROM t;
                 SELECT k, count(*) AS n, sum(id) AS s FROM u_{mode} GROUP BY k ORDER BY k"
            ),
        );
        let mode_flag = format!("firesteel.execution.mode={mode}");
        let run = submit(&cluster, &s3.endpoint(), &["--conf", &mode_flag], &script);
        let expected = "k,n,s\n0,6666,66663333\n1,6667,66670000\n2,6667,66676667\n";
        assert_eq!(rows(&run).replace("\n\n", "\n"), expected.repeat(2), "{mode}");
        let keys = s3.keys("written", "");
        assert!(keys.iter().any(|key| key.starts_with(&format!("{mode}/"))), "{keys:?}");
        assert_eq!(keys.iter().filter(|key| key.contains(".firesteel")).count(), 0, "{keys:?}");
    }
}

/// One request copies no more than 5 GiB: here the limit is 5 MiB.
#[test]
fn a_file_that_is_too_large_for_one_copy_is_put_into_place_by_parts() {
    let Some(s3) = &S3::start() else { return };
    s3.make_bucket("large");
    let port = s3.port();
    let seen = StandIn::start(move |_, request| request.pass(port));
    let cluster = Cluster::start(1, 1);
    let script = cluster.script(
        "large.sql",
        "INSERT OVERWRITE DIRECTORY 's3://large/a b/' USING csv SELECT id, md5(string(id)) AS h FROM range(1, 300001, 1, 1);
         CREATE TEMPORARY VIEW t (id BIGINT, h STRING) USING csv OPTIONS (path 's3://large/a b/');
         SELECT count(*) AS n, sum(id) AS s, count(DISTINCT h) AS d FROM t",
    );
    let run = submit(&cluster, &seen.endpoint(), &["--conf", "firesteel.store.copy_part_size=5m"], &script);
    assert_eq!(rows(&run), "n,s,d\n300000,45000150000,300000\n");
    let asked = seen.asked();
    let parts = asked.iter().filter(|request| request.header("x-amz-copy-source-range").is_some());
    // S3 refuses such headers when they are not signed.
    let signed = parts.filter_map(|request| request.header("Authorization"));
    assert_eq!(
        signed.filter(|signature| signature.contains(";x-amz-copy-source-range;")).count(),
        3,
        "11 MB"
    );
    assert!(s3.keys("large", "").iter().all(|key| !key.contains(".firesteel")));
}

/// Keys for one table only, on a store without conditional puts, which then refuses one copy.
#[test]
fn a_write_needs_no_rights_outside_its_target_and_a_failed_one_leaves_the_old_table() {
    let Some(s3) = &S3::start() else { return };
    s3.make_bucket("rights");
    let (port, refuses_copies) = (s3.port(), Arc::new(AtomicBool::new(false)));
    let refuses = Arc::clone(&refuses_copies);
    let store = StandIn::start(move |_, request| {
        let text = format!("{} {}", request.line.replace("%2F", "/"), String::from_utf8_lossy(&request.body));
        let is_copy = request.header("x-amz-copy-source").is_some() && request.line.contains("2/part-");
        if !text.contains("exports/sales/") || (is_copy && refuses.load(Ordering::SeqCst)) {
            Answer::new(request, "403 Forbidden", "", b"<Error><Code>AccessDenied</Code></Error>")
        } else if request.header("If-None-Match").is_some() {
            Answer::new(request, "501 Not Implemented", "", b"")
        } else {
            request.pass(port)
        }
    });
    let cluster = Cluster::start(1, 1);
    let overwrite = |rows: u32| {
        let sql = format!(
            "CREATE TABLE IF NOT EXISTS t (id BIGINT, p BIGINT) USING parquet PARTITIONED BY (p) LOCATION 's3://rights/exports/sales/';
             INSERT OVERWRITE t SELECT id, id % 3 FROM range({rows})"
        );
        submit(&cluster, &store.endpoint(), &[], &cluster.script("overwrite.sql", &sql))
    };
    rows(&overwrite(10));
    let old = s3.keys("rights", "");
    assert!(old[0] == "exports/sales/_SUCCESS" && old[1..].iter().all(|key| key.contains("/p=")), "{old:?}");
    refuses_copies.store(true, Ordering::SeqCst);
    let failed = overwrite(20);
    assert!(failed.code == 1 && failed.stderr.contains("the table is unchanged"), "{}", failed.stderr);
    assert_eq!(s3.keys("rights", ""), old);
}

#[test]
fn a_write_that_fails_or_is_cancelled_leaves_no_open_upload() {
    let Some(s3) = &S3::start() else { return };
    s3.make_bucket("uploads");
    let (port, state) = (s3.port(), Arc::new(Mutex::new(None)));
    let told = Arc::clone(&state);
    // Refuses each part, or tells the test of it and holds it back.
    let store = StandIn::start(move |_, request| {
        if !request.line.contains("partNumber=") {
            return request.pass(port);
        }
        let barrier: Option<Arc<Barrier>> = told.lock().unwrap().take();
        if let Some(barrier) = barrier {
            barrier.wait();
            barrier.wait();
        }
        Answer::new(request, "403 Forbidden", "", b"")
    });
    let cluster = Cluster::start(1, 1);
    // One file, which is large enough for parts.
    let rows = "SELECT repeat('x', 1000) AS t FROM range(0, 12000, 1, 1)";
    let directory = format!("INSERT OVERWRITE DIRECTORY 's3://uploads/d' USING csv {rows}");
    let table = format!("CREATE TABLE t USING text LOCATION 's3://uploads/t' AS {rows}");
    let warehouse = format!("spark.sql.warehouse.dir={}/warehouse", cluster.dir().display());
    for (sql, is_cancelled) in [(&directory, false), (&table, false), (&directory, true), (&table, true)] {
        let barrier = Arc::new(Barrier::new(2));
        *state.lock().unwrap() = is_cancelled.then(|| Arc::clone(&barrier));
        let begun = || store.asked().iter().filter(|request| request.line.contains("?uploads")).count();
        let before = begun();
        let mut submit = cluster.submit(["--conf", &warehouse, "-e", sql]);
        let mut running = Started::of(s3::reach(&mut submit, &store.endpoint()));
        if is_cancelled {
            wait_for("a part", Duration::from_secs(60), || {
                state.lock().unwrap().is_none().then_some(()).ok_or(sql.clone())
            });
            barrier.wait();
            procs::kill(running.pid(), Signal::INT);
        }
        let run = running.finish();
        assert!(run.code != 0 && begun() > before, "{sql}: {}", run.stderr);
        // `submit` does not wait for the executors' end.
        cluster.assert_clean();
        let open = s3.ask("GET", "uploads?uploads", b"");
        assert!(
            open.starts_with("HTTP/1.1 200") && !open.contains("<Upload>"),
            "{sql}, {is_cancelled}: {open}"
        );
        assert_eq!(s3.keys("uploads", ""), [""; 0], "{sql}");
        if is_cancelled {
            barrier.wait();
        }
    }
}

/// Stores tell whole seconds, and DataFusion remembers footers by path, size and time.
#[test]
fn files_of_the_same_path_size_and_second_are_not_taken_for_each_other() {
    let Some(s3) = &S3::start() else { return };
    s3.make_bucket("twin-a").make_bucket("twin-b");
    let directory = tempfile::tempdir().unwrap();
    let files = [1, 2, 3].map(|value| {
        let file = directory.path().join(format!("{value}.parquet"));
        write_parquet(&format!("SELECT {value} AS a"), &file);
        std::fs::read(file).unwrap()
    });
    s3.put("twin-a/t.parquet", &files[0]);
    s3.put("twin-b/t.parquet", &files[1]);
    s3.put("twin-a/later.parquet", &files[2]);

    // The file has other content once the script has asked for the signal.
    let (port, is_replaced) = (s3.port(), AtomicBool::new(false));
    let store = StandIn::start(move |_, request| {
        if request.line.contains("/replace.csv") {
            is_replaced.store(true, Ordering::SeqCst);
            return object(request, b"1\n");
        }
        let name = if is_replaced.load(Ordering::SeqCst) { "/later.parquet" } else { "/t.parquet" };
        Request { line: request.line.replace("/t.parquet", name), ..request.clone() }.pass(port)
    });
    let sql = "SELECT a FROM parquet.`s3://twin-a/t.parquet` WHERE a = 1;
        SELECT a FROM parquet.`s3://twin-b/t.parquet` WHERE a = 2;
        CREATE TEMPORARY VIEW signal (a INT) USING csv OPTIONS (path 's3://twin-a/replace.csv');
        SELECT a FROM parquet.`s3://twin-a/t.parquet` WHERE a = 3;
        SELECT max(a) AS a FROM parquet.`s3://twin-a/t.parquet`";
    assert_eq!(rows(&local(&store.endpoint(), &[], sql)).replace("\n\n", "\n"), "a\n1\na\n2\na\n3\na\n3\n");
}

#[test]
fn more_files_than_a_listing_has_on_a_page_are_all_read() {
    let Some(s3) = &S3::start() else { return };
    s3.make_bucket("many");
    for number in 0..35 {
        s3.put(&format!("many/t/{number}.csv"), format!("a\n{number}\n").as_bytes());
    }
    let port = s3.port();
    // Real pages have a thousand.
    let short_pages = StandIn::start(move |_, request| {
        let line = request.line.replace("list-type=2", "list-type=2&max-keys=10");
        Request { line, ..request.clone() }.pass(port)
    });
    assert_eq!(rows(&local(&short_pages.endpoint(), &[], &sum_of("s3://many/t/"))), "n,s\n35,595\n");
    let pages =
        short_pages.asked().iter().filter(|request| request.line.contains("continuation-token=")).count();
    assert!(pages >= 3, "{pages}");
}

#[test]
fn a_week_that_a_join_chooses_opens_at_most_twice_its_files() {
    let Some(s3) = &S3::start() else { return };
    s3.make_bucket("days");
    let cluster = Cluster::start(1, 1);
    let write = "CREATE TABLE sales USING parquet PARTITIONED BY (day) LOCATION 's3://days/sales' AS SELECT id, int(id % 30) AS day FROM range(90);
                 CREATE TABLE days USING parquet LOCATION 's3://days/days' AS SELECT id AS day, id DIV 7 AS week FROM range(30)";
    rows(&submit(&cluster, &s3.endpoint(), &[], &cluster.script("write.sql", write)));

    let port = s3.port();
    let counting = StandIn::start(move |_, request| request.clone().pass(port));
    // A query of small tables keeps the order of its rows, and gets no rules.
    let join = "SET spark.sql.files.openCostInBytes = 1;
                SELECT count(id) AS n FROM parquet.`s3://days/sales` s JOIN parquet.`s3://days/days` d ON s.day = d.day WHERE week = 3";
    let run = submit(&cluster, &counting.endpoint(), &[], &cluster.script("join.sql", join));
    assert!(rows(&run).ends_with("n\n21\n"), "{}", run.stdout);

    let asked = counting.asked();
    let paths = asked.iter().filter_map(|request| request.line.split(' ').nth(1));
    let opened = BTreeSet::from_iter(
        paths.filter(|path| path.starts_with("/days/sales/") && path.ends_with(".parquet")),
    );
    assert!((7..=14).contains(&opened.len()), "{opened:#?}");
}

const BUSY: &[u8] =
    b"<?xml version=\"1.0\"?><Error><Code>SlowDown</Code><Message>Please reduce your request rate.</Message></Error>";
const EXPIRED: &[u8] =
    b"<?xml version=\"1.0\"?><Error><Code>ExpiredToken</Code><Message>The provided token has expired.</Message></Error>";

/// One object of a bucket, as S3 has it, with parts of it for whom asks for parts.
fn object(request: &Request, body: &[u8]) -> Answer {
    Answer::part(request, "ETag: \"1\"\r\nLast-Modified: Mon, 21 Dec 2026 10:00:00 GMT\r\n", body)
}

/// 2 MB of CSV.
fn numbers() -> Vec<u8> {
    let lines = (1..=250_000).map(|number| format!("{number:07}\n"));
    std::iter::once("a\n".to_owned()).chain(lines).collect::<String>().into_bytes()
}

const SUM: &str = "n,s\n250000,31250125000\n";

fn sum_of(address: &str) -> String {
    format!(
        "CREATE TEMPORARY VIEW t (a BIGINT) USING csv OPTIONS (path '{address}', header true);
         SELECT count(*) AS n, sum(a) AS s FROM t"
    )
}

#[test]
fn a_store_that_is_busy_for_a_while_is_asked_again() {
    let body = numbers();
    let store = StandIn::start(move |before, request| match before {
        0..8 => Answer::new(request, "503 Service Unavailable", "", BUSY),
        _ => object(request, &body),
    });
    assert_eq!(rows(&local(&store.endpoint(), &[], &sum_of("s3://shop/t.csv"))), SUM);
}

#[test]
fn a_store_that_stays_busy_is_named_with_a_way_out() {
    let store = StandIn::start(|_, request| Answer::new(request, "503 Service Unavailable", "", BUSY));
    let run = local(&store.endpoint(), &["retry_timeout=1s"], &sum_of("s3://shop/t.csv"));
    assert_eq!(run.code, 1);
    for told in ["/shop/t.csv", "503", "hint: ", "retry_timeout"] {
        assert!(run.stderr.contains(told), "{told}: {}", run.stderr);
    }
}

#[test]
fn keys_that_have_expired_are_said_to_have() {
    let store = StandIn::start(|_, request| {
        // An answer to HEAD has no body: S3 says no more there than 400.
        Answer::new(request, "400 Bad Request", "", EXPIRED)
    });
    let run = local(&store.endpoint(), &["aws_session_token=old"], &sum_of("s3://shop/t/"));
    assert_eq!(run.code, 1);
    assert!(run.stderr.contains("have expired") && run.stderr.contains("hint: "), "{}", run.stderr);
}

/// `object_store` alone would limit the whole request.
#[test]
fn a_slow_body_is_read_to_its_end_and_a_silent_one_is_not_waited_for() {
    let body = numbers();
    let slow = StandIn::start(move |_, request| object(request, &body).slowly(Duration::from_millis(300)));
    let read = local(&slow.endpoint(), &["read_timeout=1s"], &sum_of("s3://shop/t.csv"));
    assert_eq!(rows(&read), SUM);

    // A reader that waited for the default time would get its rows.
    let silent = StandIn::start(|_, request| object(request, b"a\n1\n").slowly(Duration::from_secs(20)));
    let options = ["read_timeout=500ms", "retry_timeout=1s"];
    let run = local(&silent.endpoint(), &options, &sum_of("s3://shop/t.csv"));
    assert_eq!(run.code, 1);
    assert!(
        run.stderr.contains("not sent anything") && run.stderr.contains("read_timeout="),
        "{}",
        run.stderr
    );
}

#[test]
fn a_body_that_breaks_off_goes_on_where_it_was() {
    let body = numbers();
    let store = StandIn::start(move |_, request| object(request, &body).cut());
    // Past this time `object_store` would not try again.
    let run = local(&store.endpoint(), &["retry_timeout=1ms"], &sum_of("s3://shop/t.csv"));
    assert_eq!(rows(&run), SUM);
}

/// Such as `python3 -m http.server`.
#[test]
fn a_server_without_ranges_is_read_whole() {
    let body = numbers();
    let server = StandIn::start(move |_, request| Answer::new(request, "200 OK", "", &body));
    let address = format!("{}/files/t.csv", server.endpoint());
    assert_eq!(rows(&local(&server.endpoint(), &[], &sum_of(&address))), SUM);
    let bodies = server.asked().iter().filter(|request| request.line.starts_with("GET ")).count();
    assert!(bodies <= 4, "{bodies} times for {:?}", server.asked());
}

#[test]
fn a_login_in_an_address_opens_and_is_not_shown() {
    let server = StandIn::start(|_, request| match request.header("Authorization") {
        // ana:hu/sh
        Some("Basic YW5hOmh1L3No") => object(request, b"a\n1\n2\n"),
        _ => Answer::new(request, "401 Unauthorized", "", b"who are you?"),
    });
    let address = |login: &str| server.endpoint().replace("//", &format!("//{login}@")) + "/t.csv";
    let run = local(&server.endpoint(), &[], &sum_of(&address("ana:hu%2Fsh")));
    assert_eq!(rows(&run), "n,s\n2,3\n");
    let run = local(&server.endpoint(), &[], &sum_of(&address("ana:guess")));
    assert_eq!(run.code, 1);
    assert!(run.stderr.contains("401") && !run.stderr.contains("guess"), "{}", run.stderr);
}

/// Azure may say that it copies before it has.
#[test]
fn a_copy_that_comes_later_is_waited_for_and_one_that_fails_is_an_error() {
    let write = "INSERT OVERWRITE DIRECTORY 'az://shop/out/' USING json SELECT 5 AS a; SELECT a FROM json.`az://shop/out/`";
    for fails in [false, true] {
        let container = Arc::new(Container::default());
        let blobs = Arc::clone(&container);
        let azure = StandIn::start(move |_, request| blobs.answer(request, 3, fails));
        let endpoint = format!("azure_endpoint={}", azure.endpoint());
        let options = [
            &endpoint,
            "azure_storage_account_name=me",
            "azure_storage_account_key=a2V5",
            "azure_allow_http=true",
        ];
        let run = submitted(&options, write);
        match fails {
            false => assert_eq!(rows(&run), "a\n5\n"),
            true => assert!(run.code == 1 && run.stderr.contains("copy"), "{}", run.stderr),
        }
        // The journal of a copy with an unclear end stays, to hide the file should it still arrive.
        let names = container.names();
        assert!(names.iter().all(|name| name.starts_with("out/.firesteel/_writes/") == fails), "{names:?}");
    }
}

/// On a cluster, where directories are staged first.
fn submitted(options: &[&str], sql: &str) -> Run {
    let cluster = Cluster::start(1, 1);
    let script = cluster.script("script.sql", sql);
    let mut submit = cluster.submit(["-o", "csv"]);
    for option in options {
        submit.arg("--conf").arg(format!("firesteel.store.{option}"));
    }
    Run::of(submit.arg(script).output().expect("submit runs"))
}

/// What lies behind the question mark is a secret as often as not.
#[test]
fn a_signed_address_is_asked_for_as_it_is_and_never_shown() {
    let server = StandIn::start(|_, request| {
        let is_signed = request.line.contains("/a%20b/t.csv?X-Amz-Date=1&X-Amz-Signature=f%2Bf/ ");
        match (is_signed, request.line.starts_with("HEAD ")) {
            (true, false) => object(request, b"a\n1\n2\n"),
            // The signature is for one method.
            _ => Answer::new(request, "403 Forbidden", "", b"<Code>AccessDenied</Code>"),
        }
    });
    let address = |signature: &str| {
        format!("{}/a%20b/t.csv?X-Amz-Date=1&X-Amz-Signature={signature}", server.endpoint())
    };
    assert_eq!(rows(&submitted(&[], &sum_of(&address("f%2Bf/")))), "n,s\n2,3\n");
    let run = submitted(&[], &sum_of(&address("guess")));
    assert_eq!(run.code, 1);
    assert!(run.stderr.contains("403") && run.stderr.contains("t.csv"), "{}", run.stderr);
    assert!(!run.stderr.contains("guess"), "{}", run.stderr);
    let run = local(&server.endpoint(), &[], &sum_of(&address("guess").replace("t.csv", "")));
    assert!(run.code == 1 && !run.stderr.contains("guess"), "{}", run.stderr);
}
