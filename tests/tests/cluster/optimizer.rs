//! The rules of `engine/execution/optimizer`: they apply where they should, and each statement has the rows that it has without them.

use firesteel_tests::cluster::{Cluster, Started, binary};
use firesteel_tests::suite::{SPREAD_SMALL_TABLES, parquet_view};
use firesteel_tests::{Share, hold};
use std::path::Path;
use std::process::Command;

/// Keys have NULLs, duplicates, and values without a partner. `sale` 0 fails whatever divides by its `qty`, and has no shop.
const TABLES: [(&str, &str); 5] = [
    (
        "sale",
        "SELECT id, CAST(nullif(id % 53, 52) AS INT) AS item, CAST(CASE WHEN id = 0 THEN 99 ELSE nullif(id % 11, 10) END AS INT) AS shop,
            CAST(CASE WHEN id % 53 = 7 THEN NULL WHEN id = 0 THEN 0 ELSE id % 9 + 1 END AS INT) AS qty,
            CAST((id % 997 - 600) / 7.0 AS DECIMAL(7, 2)) AS price, id / 10 AS weight,
            CASE WHEN id % 53 = 51 THEN 9000000000000000000 ELSE 1 END AS huge FROM range(6000)",
    ),
    ("item", "SELECT CAST(id % 50 AS INT) AS item, 'kind ' || (id % 4) AS kind, CAST(id % 5 AS INT) AS maker FROM range(60)"),
    ("shop", "SELECT id AS shop, 'town ' || nullif(id % 3, 2) AS town, CAST(id % 5 AS INT) AS maker FROM range(9)"),
    ("maker", "SELECT CAST(id AS INT) AS maker, 'maker ' || id AS name FROM range(4)"),
    ("refund", "SELECT nullif(id * 3, 9) AS id, id % 4 AS reason FROM range(1500)"),
];

/// A statement, and rules that have to change its plan or, with `!`, must not.
const CASES: &[(&str, &str)] = &[
    (
        "JoinOrder",
        "SELECT a.id, b.id, name FROM sale a, sale b, item i, maker m WHERE a.item = b.item AND b.item = i.item AND i.maker = m.maker AND name = 'maker 1' AND a.id < 60 AND b.id > 5900",
    ),
    (
        "JoinOrder",
        "SELECT * FROM sale s JOIN item i ON s.item = i.item JOIN shop h ON s.shop = h.shop AND h.maker = i.maker WHERE id < 300",
    ),
    (
        "JoinOrder",
        "SELECT s.id, name FROM sale s LEFT JOIN refund r ON s.id = r.id AND reason <> s.qty, maker m WHERE r.reason = m.maker AND name = 'maker 2'",
    ),
    // A grouping's result is a key of the join, and NULL for one item.
    (
        "JoinOrder",
        "SELECT id FROM sale s, item i WHERE s.item = i.item AND i.maker = 2 AND id < 900 AND qty = (SELECT min(qty) FROM sale o WHERE o.item = s.item)",
    ),
    (
        "JoinOrder",
        "SELECT id, least FROM sale s LEFT JOIN (SELECT item, min(qty) AS least FROM sale GROUP BY item) o ON o.item = s.item AND qty = least WHERE id < 200",
    ),
    // Neighbours, by a sum that might overflow.
    (
        "JoinOrder",
        "SELECT a.id, b.id, c.id FROM sale a, sale b, sale c WHERE a.shop = b.shop AND a.id = b.id + 11 AND c.shop = a.shop AND a.id = c.id - 22 AND a.id < 300",
    ),
    (
        "JoinOrder",
        "SELECT a.id, b.id FROM sale a LEFT JOIN sale b ON a.item = b.item AND a.qty = b.qty + 1 AND b.id < 500 WHERE a.id < 99",
    ),
    // Two columns of one table are equal through another.
    (
        "JoinOrder",
        "SELECT id, kind FROM sale s, item i, maker m WHERE s.qty = m.maker AND i.maker = m.maker AND s.shop = i.maker AND id < 500",
    ),
    (
        "JoinOrder",
        "SELECT s.id, reason, kind FROM sale s LEFT JOIN refund r ON s.id = r.id AND reason > 1 JOIN item i ON s.item = i.item WHERE i.item < 2 AND (reason IS NULL OR reason = i.maker + 2)",
    ),
    (
        "JoinOrder",
        "SELECT s.id, name, town FROM sale s LEFT JOIN shop h ON s.shop = h.shop LEFT JOIN maker m ON h.maker = m.maker JOIN item i ON coalesce(m.maker, 1) = i.item WHERE id < 100",
    ),
    (
        "JoinOrder",
        "SELECT id FROM sale s JOIN shop h ON s.shop = h.shop JOIN item i ON s.item = i.item AND i.maker div s.qty = 0 WHERE i.item = 0",
    ),
    (
        "JoinOrder",
        "SELECT id FROM sale s JOIN shop h ON s.shop = h.shop JOIN maker m ON m.maker = 9 div s.qty WHERE id < 50 AND name = 'maker 3'",
    ),
    (
        "JoinOrder",
        "SELECT id, name FROM sale s JOIN item i ON s.item IS NOT DISTINCT FROM nullif(i.item, 3) FULL JOIN maker m ON i.maker = m.maker WHERE coalesce(id, 0) < 110",
    ),
    (
        "JoinOrder",
        "SELECT count(*) FROM sale s, item i, maker m WHERE s.item = i.item AND i.maker = m.maker AND name = 'nobody'",
    ),
    (
        "JoinOrder",
        "SELECT count(*) FROM sale a, item b, item c, item d, item e, maker f, maker g, maker h, maker i, shop j, shop k, refund l WHERE a.item = b.item AND b.maker = c.item AND c.maker = d.item AND d.maker = e.item AND e.maker = f.maker AND b.maker = g.maker AND c.maker = h.maker AND a.shop = j.shop AND j.maker = i.maker AND j.maker = k.shop AND a.id = l.id",
    ),
    (
        "SemiJoinPlacement",
        "SELECT id, kind FROM sale s, item i WHERE s.item = i.item AND id < 200 AND i.maker IN (SELECT maker FROM maker WHERE name = 'maker 2')",
    ),
    (
        "SemiJoinPlacement",
        "SELECT id, kind FROM sale s, item i WHERE s.item = i.item AND id < 900 AND NOT EXISTS (SELECT 1 FROM shop h WHERE h.maker = i.maker AND h.shop <> i.item)",
    ),
    (
        "SemiJoinPlacement",
        "SELECT s.id FROM sale s, item i WHERE s.item = i.item AND i.item NOT IN (SELECT id FROM refund)",
    ),
    (
        "EagerAggregation",
        "SELECT kind, count(*), count(qty), sum(qty), sum(price), avg(price), avg(qty), min(price), max(id), typeof(sum(price)), typeof(avg(price)) FROM sale s JOIN item i ON s.item = i.item GROUP BY kind",
    ),
    (
        "EagerAggregation",
        "SELECT i.item, kind, sum(price * qty), avg(price), count(qty) FROM sale s JOIN item i ON s.item = i.item GROUP BY ROLLUP (kind, i.item)",
    ),
    (
        "EagerAggregation",
        "SELECT count(*), sum(qty), avg(qty) FROM sale s JOIN item i ON s.item = i.item + 100",
    ),
    (
        "EagerAggregation",
        "SELECT i.item, count(id), sum(qty) FROM item i LEFT JOIN sale s ON s.item = i.item + 10 GROUP BY i.item",
    ),
    (
        "EagerAggregation",
        "SELECT i.maker, sum(CASE WHEN kind = 'kind 1' THEN price END), sum(CASE WHEN i.item = 7 THEN qty ELSE 0 END) FROM sale s JOIN item i ON s.item = i.item GROUP BY i.maker",
    ),
    (
        "EagerAggregation",
        "SELECT i.maker, sum(qty), max(kind), min(s.item) FROM sale s JOIN item i ON s.item = i.item GROUP BY i.maker",
    ),
    // A row without a partner counts.
    (
        "",
        "SELECT i.item, count(*), sum(coalesce(qty, 1)) FROM item i LEFT JOIN sale s ON s.item = i.item + 10 GROUP BY i.item",
    ),
    (
        "!EagerAggregation",
        "SELECT kind, round(sum(weight)) > 0 FROM sale s JOIN item i ON s.item = i.item GROUP BY kind",
    ),
    // A sum of items without a partner does not fit into BIGINT.
    ("EagerAggregation", "SELECT kind, sum(huge) FROM sale s JOIN item i ON s.item = i.item GROUP BY kind"),
    (
        "!EagerAggregation",
        "SELECT town, sum(100 div qty) FROM sale s JOIN shop h ON s.shop = h.shop GROUP BY town",
    ),
    (
        "!EagerAggregation",
        "SELECT kind, count(*) > 0, min(qty + random()) > 0 FROM sale s JOIN item i ON s.item = i.item GROUP BY kind",
    ),
    (
        "GroupOnce",
        "SELECT kind, i.item, sum(qty), count(*) FROM item i, sale s WHERE i.item = s.item AND i.item IN (SELECT item FROM sale GROUP BY item HAVING sum(qty) > 565) GROUP BY kind, i.item",
    ),
    (
        "GroupOnce",
        "SELECT item, max(qty) FROM sale WHERE item IN (SELECT item FROM sale GROUP BY item HAVING count(*) < 114) GROUP BY item",
    ),
    (
        "!GroupOnce",
        "SELECT item, sum(qty) FROM sale WHERE id > 3000 AND item IN (SELECT item FROM sale GROUP BY item HAVING sum(qty) > 565) GROUP BY item",
    ),
    (
        "!GroupOnce",
        "SELECT i.item, sum(qty) FROM item i, sale s WHERE i.item = s.item AND i.maker IN (SELECT item FROM sale GROUP BY item HAVING sum(qty) > 565) GROUP BY i.item",
    ),
    (
        "CommonSubplans",
        "WITH w AS (SELECT item, sum(price) AS p FROM sale GROUP BY item) SELECT item, p FROM w, (SELECT avg(p) AS mean FROM w) WHERE p > mean",
    ),
    (
        "CommonSubplans",
        "WITH w AS (SELECT item, shop, count(*) AS n FROM sale GROUP BY item, shop), v AS (SELECT a.item, max(b.n) AS n FROM w a JOIN w b ON a.shop = b.item GROUP BY a.item) SELECT * FROM v UNION ALL SELECT * FROM v",
    ),
    (
        "CommonSubplans",
        "WITH w AS (SELECT item, sum(qty) AS q FROM sale WHERE id % 2 <> id % 2 + 1 GROUP BY item HAVING sum(qty) < 0) SELECT count(*) FROM w a FULL JOIN w b ON a.item = b.q",
    ),
    (
        "!CommonSubplans",
        "SELECT shop, sum(qty) FROM sale GROUP BY shop UNION ALL SELECT shop, sum(item) FROM sale GROUP BY shop",
    ),
    (
        "!CommonSubplans",
        "WITH w AS (SELECT item, max(qty + random()) AS r FROM sale GROUP BY item) SELECT count(*) FROM w a JOIN w b ON a.item = b.item WHERE a.r = b.r",
    ),
    (
        "SubplanFusion",
        "SELECT * FROM (SELECT count(*) AS a FROM sale WHERE qty = 1), (SELECT avg(price) AS b FROM sale WHERE qty = 2), (SELECT count(*) AS c FROM sale WHERE qty = 99), (SELECT max(price) AS d FROM sale WHERE qty > 7)",
    ),
    (
        "SubplanFusion",
        "WITH w AS (SELECT kind, qty, sum(price) AS p FROM sale s JOIN item i ON s.item = i.item GROUP BY kind, qty) SELECT a.kind, a.p, b.p, c.p FROM w a, w b, w c WHERE a.kind = b.kind AND b.kind = c.kind AND a.qty > 1 AND b.qty > 2 AND c.qty < 8",
    ),
    // The first copy's condition would fail for the rows of the second.
    (
        "!SubplanFusion",
        "SELECT count(*) FROM sale WHERE qty > 0 AND 100 div qty > 20 UNION ALL SELECT count(*) FROM sale WHERE qty = 0",
    ),
];

const RULES: [&str; 6] =
    ["JoinOrder", "SemiJoinPlacement", "EagerAggregation", "GroupOnce", "CommonSubplans", "SubplanFusion"];
/// No work is too little to be shared.
const SMALL: &str = "SET datafusion.optimizer.repartition_file_min_size = 1;\n";

fn local(dir: &Path, sql: &str) -> String {
    let script = dir.join("local.sql");
    std::fs::write(&script, sql).unwrap();
    let mut command = Command::new(binary("firesteel-engine"));
    let output = command.args(["local", "--cores", "2", "-o", "csv"]).arg(script).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Writes the tables, and returns the statements that declare them.
fn tables(dir: &Path) -> String {
    let write = |(name, rows)| {
        format!(
            "INSERT OVERWRITE DIRECTORY '{}/{name}' USING parquet SELECT /*+ COALESCE(1) */ * FROM ({rows});\n",
            dir.display()
        )
    };
    local(dir, &TABLES.map(write).concat());
    TABLES.map(|(name, _)| parquet_view(name, &dir.join(name))).concat() + SPREAD_SMALL_TABLES + SMALL
}

fn without(rules: &str) -> String {
    format!("SET firesteel.optimizer.excludedRules = '{rules}';\n")
}

fn all_cases(before_each: &str) -> String {
    CASES.iter().map(|(_, sql)| format!("SELECT 'next' AS case_;\n{before_each}{sql};\n")).collect()
}

fn results(output: &str) -> Vec<&str> {
    let results: Vec<&str> = output.split("case_\nnext\n").skip(1).collect();
    assert_eq!(results.len(), CASES.len(), "{output}");
    results
}

fn assert_same_rows(actual: &str, expected: &str, what: &str) {
    for ((actual, expected), (_, sql)) in results(actual).into_iter().zip(results(expected)).zip(CASES) {
        let [actual, expected] = [actual, expected].map(|text| {
            let mut lines: Vec<&str> = text.lines().collect();
            lines.sort_unstable();
            lines
        });
        assert_eq!(actual, expected, "{what}: {sql}");
    }
}

fn rules_of(plan: &str) -> &str {
    plan.lines().find_map(|line| line.strip_prefix("rules: ")).unwrap_or_default()
}

#[test]
fn explain_names_the_rules_that_applied_and_none_that_is_off() {
    let dir = tempfile::tempdir().unwrap();
    let tables = tables(dir.path());
    let explained = |before: &str| local(dir.path(), &format!("{tables}{before}{}", all_cases("EXPLAIN ")));
    let output = explained("");
    let wrong =
        results(&output).into_iter().zip(CASES).filter(|(plan, (rule, _))| match rule.strip_prefix('!') {
            Some(rule) => rules_of(plan).contains(rule),
            None => !rules_of(plan).contains(rule),
        });
    let wrong: Vec<_> = wrong.map(|(plan, (rule, sql))| format!("{rule}: {sql}\n{plan}")).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    let output = explained(&without(&RULES.join(",")));
    assert!(
        results(&output).into_iter().all(|plan| RULES.iter().all(|rule| !rules_of(plan).contains(rule))),
        "{output}"
    );
}

#[test]
fn rows_are_the_same_with_all_rules_with_each_alone_and_with_none() {
    let dir = tempfile::tempdir().unwrap();
    let tables = tables(dir.path());
    let rows = |off: &str| local(dir.path(), &format!("{tables}{}{}", without(off), all_cases("")));
    let expected = rows("all");
    assert_same_rows(&rows("none"), &expected, "all rules");
    // Semi joins move only with the others.
    for on in Share::half().take(RULES.into_iter().filter(|rule| *rule != "SemiJoinPlacement")) {
        let others: Vec<_> = RULES.into_iter().filter(|rule| *rule != on).collect();
        assert_same_rows(&rows(&others.join(",")), &expected, on);
    }
}

#[test]
fn rows_are_the_same_on_executors_in_both_modes() {
    let cluster = Cluster::start(2, 1);
    let tables = tables(cluster.dir());
    let expected = local(cluster.dir(), &format!("{tables}{}{}", without("all"), all_cases("")));
    let script = cluster.script("cases.sql", &format!("{tables}{}", all_cases("")));
    for mode in Share::half().take(["pipelined", "staged"]) {
        let conf = format!("firesteel.execution.mode={mode}");
        let flags = ["-o", "csv", "--conf", &conf, "--conf", "firesteel.scan.bytesPerPartition=16k"];
        let run = Started::of(cluster.submit(flags).arg(&script)).finish();
        assert_eq!(run.code, 0, "{}", run.stderr);
        assert_same_rows(&run.stdout, &expected, mode);
    }
    cluster.assert_clean();
}

/// The tables of a plan from top to bottom: a join's build side comes first.
fn scans(plan: &str) -> Vec<&str> {
    let files = plan.lines().filter_map(|line| line.split_once("/part-"));
    files.filter_map(|(path, _)| path.rsplit('/').next()).collect()
}

#[test]
fn few_rows_are_built_and_broadcast_and_without_statistics_the_order_is_the_texts() {
    let dir = tempfile::tempdir().unwrap();
    let tables = tables(dir.path());
    let join = |makers: &str| {
        format!(
            "EXPLAIN SELECT id FROM sale s, item i, {makers} m WHERE s.item = i.item AND i.maker = m.maker AND name = 'maker 1';"
        )
    };
    let plan = local(dir.path(), &format!("{tables}{}", join("maker")));
    assert_eq!(scans(&plan), ["maker", "item", "sale"], "{plan}");
    assert_eq!(plan.matches("mode=CollectLeft").count(), 2, "{plan}");
    let text = dir.path().join("makers.csv");
    std::fs::write(&text, "maker,name\n1,maker 1\n").unwrap();
    let declare = format!(
        "CREATE TEMPORARY VIEW text (maker INT, name STRING) USING csv OPTIONS (path '{}', header true);",
        text.display()
    );
    let plan = local(
        dir.path(),
        &format!("{tables}{declare}{}", join("text").replace("EXPLAIN", "EXPLAIN EXTENDED")),
    );
    let first_columns =
        plan.lines().filter_map(|line| line.split_once("TableScan: files projection=[")?.1.split(',').next());
    assert_eq!(Vec::from_iter(first_columns), ["id", "item", "maker"], "{plan}");
}

#[test]
fn a_query_outlives_the_workers_that_kept_its_shared_rows() {
    let mut cluster = Cluster::start(2, 1);
    let (tables, signals) = (tables(cluster.dir()), tempfile::tempdir().unwrap());
    // The rest of the query stands still in the build side of its join, before it reads the shared rows.
    let query = |one: &str| {
        format!(
            "{tables}WITH w AS (SELECT item, count(*) AS n FROM sale GROUP BY item)
             SELECT sum(n) AS n FROM (SELECT {one} AS k FROM (VALUES (1)) AS one(k)) JOIN (SELECT * FROM w UNION ALL SELECT * FROM w) ON n > k;"
        )
    };
    let script =
        cluster.script("held.sql", &query(&format!("test_hold(k, 1, '{}')", signals.path().display())));
    let flags = ["-o", "csv", "--num-executors", "1", "--conf", "firesteel.test.functions=true"];
    let started = Started::of(cluster.submit(flags).arg(&script));
    hold::wait(&cluster, signals.path(), 1);
    let has_rows = |worker: &usize| {
        cluster.worker_dir(*worker).join("shuffle").read_dir().is_ok_and(|mut found| found.next().is_some())
    };
    let lost = (0..2).find(has_rows).expect("the shared rows are in files");
    cluster.workers[lost].kill();
    std::fs::remove_dir_all(cluster.worker_dir(lost).join("shuffle")).unwrap();
    hold::go(signals.path());
    let run = started.finish();
    assert_eq!((run.code, run.stdout.as_str()), (0, "n\n12000\n"), "{}", run.stderr);
}

#[test]
fn a_staged_join_builds_the_side_that_has_turned_out_smaller() {
    const FEW: &str = "(SELECT * FROM sale WHERE id % 100 = 0) few";
    const MANY: &str = "(SELECT * FROM sale WHERE id < 3000 AND qty <> 5) many";

    let cluster = Cluster::start(2, 1);
    let tables = tables(cluster.dir())
        + "SET datafusion.optimizer.hash_join_single_partition_threshold = 0;
           SET datafusion.optimizer.hash_join_single_partition_threshold_rows = 0;\n";
    let run = |sql: String| {
        let script = cluster.script("join.sql", &format!("{tables}{sql}"));
        let settings = ["execution.mode=staged", "scan.bytesPerPartition=16k", "runtimeFilters=false"]
            .map(|setting| format!("--conf=firesteel.{setting}"));
        let run = Started::of(cluster.submit(["-o", "csv"]).args(settings).arg(&script)).finish();
        assert_eq!(run.code, 0, "{}", run.stderr);
        run.stdout
    };

    let mut queries = Vec::new();
    for kind in ["INNER", "LEFT", "RIGHT", "FULL", "LEFT SEMI", "LEFT ANTI"] {
        for condition in ["", " AND few.price <= many.price"] {
            let on = "few.id = many.id AND few.item = many.item AND few.shop = many.shop";
            queries.push(format!("SELECT * FROM {MANY} {kind} JOIN {FEW} ON {on}{condition};\n"));
        }
    }

    let queries = Share::of(0, 3).take(queries);

    let sorted = |text: String| {
        let mut lines = Vec::from_iter(text.lines().map(str::to_owned));
        lines.sort_unstable();
        lines
    };
    let expected = local(cluster.dir(), &format!("{tables}{}{}", without("all"), queries.concat()));
    let as_written = "SET datafusion.optimizer.join_reordering = false;\n";
    assert!(sorted(run(format!("{as_written}{}", queries.concat()))) == sorted(expected));

    let analyzed = queries.iter().map(|query| format!("EXPLAIN ANALYZE {query}")).collect::<String>();
    let plans = run(format!("{as_written}{analyzed}"));
    assert_eq!(plans.matches("swapped_sides").count(), queries.len(), "{plans}");
    let plan = run(format!("{as_written}{}EXPLAIN ANALYZE {}", without("DynamicJoinSelection"), queries[0]));
    assert!(plan.contains("HashJoinExec") && !plan.contains("swapped_sides"), "{plan}");
    cluster.assert_clean();
}

#[test]
fn all_tasks_share_each_input_of_a_union_and_many_kept_rows() {
    const BOTH: &str = "SELECT id FROM sale UNION ALL SELECT id FROM refund";
    let cluster = Cluster::start(2, 1);
    let tables = tables(cluster.dir());
    let run = |flags: &[&str], sql: &str| {
        let script = cluster.script("unions.sql", &format!("{tables}{sql}"));
        let run = Started::of(cluster.submit(["-o", "csv"]).args(flags).arg(&script)).finish();
        assert_eq!(run.code, 0, "{}", run.stderr);
        run.stdout
    };

    // The last input is one task's, and keeps the others from none.
    for (rows, excluded, is_even, count) in [
        (BOTH.to_owned(), "none", true, 7500),
        (BOTH.to_owned(), "EvenUnions", false, 7500),
        (format!("{BOTH} UNION ALL SELECT 7"), "none", false, 7501),
    ] {
        let query = format!("SELECT count(id % 2) + count(*) FILTER (WHERE id IS NULL) AS n FROM ({rows});");
        let script = format!("{}EXPLAIN {query} {query}", without(excluded));
        let output = run(&["--conf=firesteel.scan.bytesPerPartition=1k"], &script);
        let union = if is_even { " UnionExec" } else { "DistributedUnionExec" };
        assert!(output.contains(union) && output.contains("tasks=2"), "{output}");
        assert_eq!(output.contains("EvenUnions"), is_even, "{output}");
        assert!(output.ends_with(&format!("n\n{count}\n")), "{output}");
    }

    for (rows, has_tasks) in [(1000, false), (40_000, true)] {
        let cache = format!("CACHE TABLE kept AS SELECT id % 7 AS k, id FROM range({rows}) GROUP BY id;");
        let plan = run(&[], &format!("{cache} EXPLAIN SELECT k, count(*) FROM kept GROUP BY k;"));
        assert_eq!(plan.contains("tasks=2"), has_tasks, "{plan}");
    }
}

#[test]
fn not_in_looks_for_nulls_unless_the_files_have_counted_none() {
    let dir = tempfile::tempdir().unwrap();
    let write = |name: &str, query: &str| {
        format!("INSERT OVERWRITE DIRECTORY '{}/{name}' USING parquet {query};", dir.path().display())
    };
    let files = [
        write("whole/a", "SELECT id AS k FROM range(4)"),
        write("holes", "SELECT nullif(id, 1) AS k FROM range(3)"),
        write("few", "SELECT id AS k FROM range(2)"),
        write("whole/b", "SELECT 1 AS other"),
    ];
    let view = |name: &str, path: &str| {
        let options = format!("path '{}/{path}', recursiveFileLookup true", dir.path().display());
        format!("CREATE TEMP VIEW {name} (k BIGINT) USING parquet OPTIONS ({options});")
    };
    let views = [view("t", "whole/a"), view("lacking", "whole"), view("holes", "holes"), view("few", "few")];
    local(dir.path(), &files.concat());

    for (rows, subquery, is_checked, count) in [
        ("t", "FROM few", false, 2),
        ("t", "FROM holes", true, 0),
        ("holes", "FROM few", true, 1),
        ("lacking", "FROM few", true, 2),
        ("t", "SELECT nullif(k, 0) FROM few", true, 0),
        ("t", "SELECT few.k FROM t LEFT JOIN few ON t.k = few.k", true, 0),
    ] {
        let query = format!("SELECT count(*) AS n FROM {rows} WHERE k NOT IN ({subquery});");
        let script = format!("{SPREAD_SMALL_TABLES}{SMALL}{} EXPLAIN {query} {query}", views.concat());
        let arguments =
            ["--master=local[2]", "--conf=firesteel.scan.bytesPerPartition=1k", "-o", "csv", "-e", &script];
        let output = crate::local_mode::run_alone(&binary("submit"), dir.path(), &arguments).stdout;
        assert_eq!(output.contains("known_rows"), is_checked, "{output}");
        assert!(output.ends_with(&format!("n\n{count}\n")), "{output}");
    }
}
