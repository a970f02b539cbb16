//! Questions without a script: in one line, from standard input, in the shell; and the answers to mistakes.

use firesteel_tests::cluster::{Cluster, Run};
use firesteel_tests::hold;
use firesteel_tests::procs::wait_for;
use firesteel_tests::status::{items, named_application};
use firesteel_tests::terminal::Terminal;
use std::process::Command;
use std::time::Duration;

fn with_sales() -> Cluster {
    let cluster = Cluster::start(1, 2);
    std::fs::create_dir_all(cluster.dir().join("home/years")).unwrap();
    for name in ["sales.csv", "years/2025.csv", "years/2026.csv"] {
        cluster
            .script(&format!("home/{name}"), "region;amount;day\nnorth;10;2026-01-05\nsouth;32;2026-02-01\n");
    }
    cluster.script("home/years/plan.json", "{\"amount\": 1000}\n");
    cluster
}

fn at_home(cluster: &Cluster, args: &[&str]) -> Command {
    let (mut submit, home) = (
        cluster.submit(["--num-executors", "1", "-o", "csv"].iter().chain(args)),
        cluster.dir().join("home"),
    );
    submit.current_dir(&home).env("HOME", home);
    submit
}

#[test]
fn a_statement_comes_from_the_command_line_or_standard_input_and_names_its_files() {
    let cluster = with_sales();
    let sql = "SELECT sum(sales.amount + y.amount) AS n FROM 'sales.csv' JOIN 'years/*.csv' y USING (region)";
    let input = cluster.script("input", sql);
    for args in
        [&["-e", sql][..], &[sql], &["-"], &["sql", "-q"], &["--deploy-mode", "cluster", "/dev/stdin"]]
    {
        let run =
            Run::of(at_home(&cluster, args).stdin(std::fs::File::open(&input).unwrap()).output().unwrap());
        assert_eq!((run.code, &*run.stdout), (0, "n\n168\n"), "{args:?}: {}", run.stderr);
    }
    let sql = "INSERT OVERWRITE DIRECTORY 'out' USING parquet FROM 'sales.csv' SELECT *;
        WITH sales AS (SELECT 1 AS amount) SELECT sum(amount) AS n FROM (SELECT amount FROM 'out/' UNION ALL FROM sales)";
    let run = Run::of(at_home(&cluster, &["-e", sql]).output().unwrap());
    assert_eq!(run.stdout, "n\n43\n", "{}", run.stderr);
}

#[test]
fn scripts_and_settings_from_windows_are_read() {
    let cluster = with_sales();
    let utf16 = |text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let utf8 = |text: &str| format!("\u{feff}{text}").into_bytes();
    for (encode, name) in [(utf16 as fn(&str) -> Vec<u8>, "UTF-16"), (utf8, "UTF-8")] {
        let (script, settings) = (cluster.dir().join("report.sql"), cluster.dir().join("report.conf"));
        std::fs::write(&script, encode("-- Bericht\r\nSELECT '${spark.word}' AS `ÿ`;\r\n")).unwrap();
        std::fs::write(&settings, encode("spark.word=Größe\r\n")).unwrap();
        for source in [script.to_str().unwrap(), "-"] {
            let mut submit = at_home(&cluster, &["--properties-file", settings.to_str().unwrap(), source]);
            let run = Run::of(submit.stdin(std::fs::File::open(&script).unwrap()).output().unwrap());
            assert_eq!((run.code, &*run.stdout), (0, "ÿ\nGröße\n"), "{name}, {source}: {}", run.stderr);
        }
    }
}

#[test]
fn a_mistake_gets_its_translation_once() {
    let cluster = with_sales();
    for (sql, answer) in [
        ("COPY (SELECT 1) TO 'one.csv'", "INSERT OVERWRITE DIRECTORY"),
        ("FROM 'sale.csv'", "there is sales.csv beside it"),
        ("FROM 'years/'", "may differ in their formats"),
        ("SELECT region, count(*) FROM 'sales.csv'", "[MISSING_GROUP_BY]"),
    ] {
        let run = Run::of(
            at_home(&cluster, &["-e", &format!("SET datafusion.execution.batch_size = 100; {sql}")])
                .output()
                .unwrap(),
        );
        assert_eq!((run.code, run.stderr.matches(answer).count()), (1, 1), "{sql}: {}", run.stderr);
    }
}

/// Returns once the next prompt is there.
fn enter(shell: &mut Terminal, keys: &str, answer: &str) {
    shell.press(keys);
    shell.until(answer);
    shell.until("sql> ");
}

#[test]
fn the_shell_keeps_its_tables_through_mistakes_cancels_and_idle_times() {
    idle_shell(&["firesteel.shell.idleSeconds=1"]);
}

#[test]
fn dynamic_allocation_shrinks_an_idle_session_to_nothing_and_keeps_its_tables() {
    idle_shell(&["spark.dynamicAllocation.enabled=true", "spark.dynamicAllocation.executorIdleTimeout=1s"]);
}

fn idle_shell(settings: &[&str]) {
    let cluster = with_sales();
    let settings =
        settings.iter().chain(&["firesteel.test.functions=true"]).flat_map(|setting| ["-c", setting]);
    let mut shell =
        Terminal::start(at_home(&cluster, &["sql"].into_iter().chain(settings).collect::<Vec<_>>()));
    shell.until("sql> ");
    enter(&mut shell, "CACHE TABLE kept AS SELECT * FROM 'sal\t';\r", "s\r\n");
    enter(&mut shell, "FROM kep;\r", "did you mean kept?");
    enter(&mut shell, "FROM sales;\r", "write FROM 'sales.csv'");
    std::fs::remove_file(cluster.dir().join("home/sales.csv")).unwrap();
    let status = wait_for("an idle shell without executors", Duration::from_secs(60), || {
        let status = named_application(&cluster, "shell");
        let is_idle = status["executor_target"] == 0
            && items(&status, "executors").all(|executor| executor["ended_ms"].is_u64());
        if is_idle && status["cached_tables"][0]["rows"] == 2 { Ok(status) } else { Err(status.to_string()) }
    });
    let id = status["id"].as_str().unwrap();
    assert!(
        cluster
            .get(&cluster.ui(), &format!("/api/v1/applications/{id}/storage/rdd"))
            .unwrap()
            .contains("\"name\":\"table kept\"")
    );
    assert!(cluster.get(&cluster.ui(), &format!("/app/{id}")).unwrap().contains("Cached tables"));

    let signals = hold::signals(&cluster, "signals");
    shell.press(&format!("SELECT test_hold(amount, 10, '{}') FROM kept;\r", signals.display()));
    hold::wait(&cluster, &signals, 1);
    enter(&mut shell, "\x03", "cancelled");
    hold::go(&signals);
    enter(&mut shell, "SELECT sum(amo\t) AS n FROM ke\t;\r", "42\r\n");
    enter(&mut shell, "SELECT 6000 + 7 AS n;\r", "6007\r\n");
    shell.press("\x04");
    assert_eq!(shell.program.finish().code, 0);
    assert_eq!(named_application(&cluster, "shell")["state"], "FINISHED");

    let mut next = Terminal::start(at_home(&cluster, &["sql"]));
    next.until("sql> ");
    enter(&mut next, "\x1b[A\r", "6007\r\n");
    enter(&mut next, "CREATE TEMP VIEW v AS SELECT year(\"2026-01-05\") + 1 AS y;\r", "s\r\n");
    enter(&mut next, "SELECT * FROM v;\r", "2027\r\n");
    assert_eq!(cluster.run(["kill", named_application(&cluster, "shell")["id"].as_str().unwrap()]).code, 0);
    next.until("killed by");
    assert_eq!(next.program.finish().code, 5);
    cluster.assert_clean();
}
