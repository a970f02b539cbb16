//! What people are told, and what they may bring: texts and scripts of every size.

use firesteel_tests::cluster::{Cluster, Run};
use firesteel_tests::matrix::{MODES, SPREAD};
use firesteel_tests::status::{only_application, status};
use firesteel_tests::suite::csv_view;
use std::path::Path;

fn in_mode(cluster: &Cluster, mode: &str, script: &Path) -> Run {
    let mode = format!("firesteel.execution.mode={mode}");
    let script = script.display().to_string();
    cluster.run(["-q", "-o", "csv", "--conf", &mode].iter().chain(&SPREAD).chain(&[script.as_str()]))
}

/// A value that cannot be cast is part of the error, whatever its length. Errors of executors travel in headers.
#[test]
fn an_error_arrives_in_every_mode_however_long_it_is() {
    let cluster = Cluster::start(1, 2);
    for (chars, cut) in [(3_000, false), (14_000, true), (80_000, true), (8_000_000, true)] {
        let file = cluster.dir().join(format!("{chars}.csv"));
        std::fs::write(&file, format!("s\n1\nbegin{}end\n", "é".repeat(chars / 2))).unwrap();
        let script = cluster.script(
            "cast.sql",
            &format!(
                "CREATE TEMPORARY VIEW t (s STRING) USING csv OPTIONS (path '{}', header true);
                 SELECT sum(CAST(s AS BIGINT)) FROM t;",
                file.display()
            ),
        );
        for mode in MODES {
            let run = in_mode(&cluster, mode, &script);
            let (begin, end) = ("[CAST_INVALID_INPUT] 'beginé", "éend' of the type");
            assert_eq!(run.code, 1, "{mode}, {chars}: {}", run.stderr);
            assert!(
                run.stderr.contains(begin) && run.stderr.contains(end),
                "{mode}, {chars}: {}",
                run.stderr
            );
            assert_eq!(run.stderr.contains(" bytes left out] "), cut, "{mode}, {chars}: {}", run.stderr);
            assert!(run.stderr.len() < 20_000, "{mode}, {chars}: {} bytes", run.stderr.len());
        }
    }
}

/// The scripts of others are on pages, in the history and in the event log.
#[test]
fn passwords_in_addresses_are_seen_by_nobody() {
    let cluster = Cluster::start(1, 1);
    let script = cluster.script(
        "secrets.sql",
        "SELECT 'jdbc:postgresql://h/db?user=u&password=hunter2' AS a;
         SELECT CAST(concat('jdbc:sqlserver://h;password=hunter2;x=', now()) AS BIGINT) AS b;",
    );
    let conf =
        ["--conf", "firesteel.store.aws_endpoint_url=http://me:hunter2@h:9", "--deploy-mode", "cluster"];
    let script = script.display().to_string();
    let run = cluster.run(["-v"].iter().chain(&conf).chain(&[script.as_str()]));
    assert_eq!(run.code, 1, "{}", run.stderr);
    assert!(run.stderr.contains("password=***"), "{}", run.stderr);
    let id = only_application(&cluster);
    let mut seen = vec![
        run.stderr,
        status(&cluster, &id).to_string(),
        cluster.run(["logs", &id, "--stderr"]).stdout,
        cluster.run(conf.iter().chain(&["config", "show"])).stdout,
    ];
    let pages = [
        format!("/app/{id}"),
        format!("/app/{id}/statement/1"),
        format!("/app/{id}/statement/2"),
        "/".into(),
        "/events".into(),
    ];
    seen.extend(pages.iter().map(|page| cluster.get(&cluster.ui(), page).unwrap_or_default()));
    assert!(seen[3].contains("me:***@h"), "{}", seen[3]);
    for text in seen {
        assert!(!text.contains("hunter2"), "{text}");
    }
}

/// The benchmark `growth` has larger ones.
#[test]
fn large_statements_run_on_executors() {
    let cluster = Cluster::start(1, 2);
    let table = |name: &str, text: &str| {
        let file = cluster.dir().join(format!("{name}.csv"));
        std::fs::write(&file, text).unwrap();
        csv_view(name, &file)
    };
    let row = |first: u32| (0..2_000).map(|n| (first + n).to_string()).collect::<Vec<_>>().join(",");
    let names = (0..2_000).map(|n| format!("c{n}")).collect::<Vec<_>>().join(",");
    let wide = table("wide", &format!("{names}\n{}\n{}\n", row(0), row(1)));
    let narrow = table("narrow", "a\n1\n2\n");
    let conditions: Vec<String> = (0..1_000).map(|n| format!("a <> {}", n + 2)).collect();
    let brackets = format!("{}a = 5{}", "(".repeat(1_000), " OR a = 2)".repeat(1_000));
    let script = cluster.script(
        "large.sql",
        &format!(
            "{narrow}SELECT count(*) AS n FROM narrow WHERE {};\nSELECT count(*) AS n FROM narrow WHERE {brackets};\n\
             {wide}SELECT * FROM wide WHERE c0 = 1;",
            conditions.join(" AND ")
        ),
    );
    for mode in MODES {
        let run = in_mode(&cluster, mode, &script);
        assert_eq!(run.code, 0, "{mode}: {}\n{}", run.stderr, cluster.logs());
        let expected = format!("n\n1\n\nn\n1\n\n{names}\n{}\n", row(1));
        assert!(run.stdout == expected, "{mode}: {}", &run.stdout[..run.stdout.len().min(300)]);
    }
}
