//! The console in a browser, over a real cluster.

use firesteel_tests::axe::Axe;
use firesteel_tests::chromium::{Browser, Look, program};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::status::{ask, items, named_application};
use serde_json::{Value, json};
use std::path::Path;

const ROWS: &str = "[...document.querySelectorAll('#result tbody tr')].map((row) => row.innerText)";
const SELECTED: &str = "(({ value, selectionStart, selectionEnd }) => value.slice(selectionStart, selectionEnd))(document.activeElement)";
/// A slow script of the catalog leads to a page that follows it.
const READ: &str = "!document.querySelector('main [role=status]')";

fn texts(all: &str) -> String {
    format!("[...document.querySelectorAll('{all}')].map((one) => one.innerText.trim())")
}

async fn open(cluster: &Cluster, by_keyboard: bool) -> Option<Browser> {
    let mut browser = Browser::start(&program("the console")?).await;
    browser.by_keyboard = by_keyboard;
    browser.look(Look { dark: by_keyboard, width: if by_keyboard { 390 } else { 1280 }, script: true }).await;
    browser.open(&format!("{}/sql", cluster.ui())).await;
    Some(browser)
}

async fn run(browser: &mut Browser, ends: &str) {
    match browser.by_keyboard {
        true => {
            browser.key("Enter", true).await;
            browser.loaded().await;
        }
        false => browser.follow("Run").await,
    }
    browser.until("/finished|failed/.test(document.querySelector('h1').innerText)").await;
    let page = browser.eval("document.querySelector('main').innerText").await;
    assert_eq!(
        browser.eval(&format!("document.querySelector('h1').innerText.includes('{ends}')")).await,
        true,
        "{page}"
    );
}

async fn look_at(browser: &mut Browser, name: &str) {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("screenshots");
    std::fs::create_dir_all(&dir).unwrap();
    browser
        .screenshot(&dir.join(format!(
            "console-{name}-{}.png",
            if browser.by_keyboard { "dark-390" } else { "light-1280" }
        )))
        .await;
    assert_eq!(browser.eval("document.documentElement.scrollWidth <= window.innerWidth").await, true);
    if let Some(axe) = Axe::find() {
        assert_eq!(axe.look_at(browser).await, [""; 0]);
    }
}

async fn from_a_typing_error_to_a_download(by_keyboard: bool) {
    let cluster = Cluster::start(1, 2);
    cluster.script("sales.csv", "region,amount\n<b>north</b>,10\n=south,-32\nwest,9\nwest,100\n");
    let Some(mut browser) = open(&cluster, by_keyboard).await else { return };
    browser.write("[name=directory]", cluster.dir().to_str().unwrap()).await;
    let typed = "CREATE OR REPLACE TEMPORARY VIEW sales AS FROM 'sales.csv';\nSELECT region, sum(amuont) AS total FROM sales GROUP BY region ORDER BY region";
    browser.write("#script", typed).await;
    run(&mut browser, "failed").await;
    assert_eq!(
        browser.eval("[script.value, document.querySelector('mark').innerText]").await,
        json!([typed, "amuont"])
    );
    look_at(&mut browser, "mistake").await;
    assert_eq!(browser.eval(SELECTED).await, "amuont");

    browser.type_text("amount").await;
    run(&mut browser, "finished").await;
    assert_eq!(browser.eval(ROWS).await, json!(["<b>north</b>\t10", "=south\t-32", "west\t109"]));
    assert_eq!(
        browser
            .eval("['.bars rect', '#history li'].map((all) => document.querySelectorAll(all).length)")
            .await,
        json!([3, 2])
    );
    look_at(&mut browser, "result").await;
    browser.follow("Sort by total").await;
    assert_eq!(browser.eval(ROWS).await[0], "=south\t-32");
    assert_eq!(
        browser.download("Download as CSV").await.1,
        b"region,total\r\n<b>north</b>,10\r\n'=south,-32\r\nwest,109\r\n"
    );
    let rows: Value = serde_json::from_slice(&browser.download("Download as JSON").await.1).unwrap();
    assert_eq!(rows[1], json!({"region": "=south", "total": -32}));

    browser.follow("SQL").await;
    browser.write("#script", "SELECT id FROM 'sales.csv', range(60) ORDER BY id").await;
    run(&mut browser, "finished").await;
    browser.follow("after →").await;
    assert_eq!(browser.eval(ROWS).await[0], "25", "the directory has stayed, and this is row 101");
    assert_eq!(browser.complaints(&cluster.ui()), [""; 0]);
    browser.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn from_a_typing_error_to_a_download_with_the_mouse() {
    from_a_typing_error_to_a_download(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn from_a_typing_error_to_a_download_by_keyboard_alone() {
    from_a_typing_error_to_a_download(true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_parquet_download_has_all_rows_with_their_values() {
    let cluster = Cluster::start(1, 2);
    let Some(mut browser) = open(&cluster, false).await else { return };
    let query = "SELECT id + 9007199254740993 AS n, CAST('12345678901234567890.123' AS DECIMAL(30, 3)) AS d, id / 7 AS f,
        CAST('NaN' AS DOUBLE) AS nan, CAST('-inf' AS FLOAT) AS low, nullif(concat('ä\"', id % 2), 'ä\"1') AS s, DATE '2026-01-05' AS day,
        TIMESTAMP '2026-01-05 01:02:03.000004+09:00' AS t, array(id, NULL) AS a, named_struct('x', true) AS o,
        X'00ff' AS b, INTERVAL '1' DAY AS i, NULL AS nothing FROM range(12000) ORDER BY n";
    browser.write("#script", query).await;
    run(&mut browser, "finished").await;
    let file = cluster.dir().join("download.parquet");
    std::fs::write(&file, browser.download("Download as Parquet").await.1).unwrap();
    let [asked, read] = [query, &format!("FROM '{}' ORDER BY n", file.display())]
        .map(|sql| cluster.run(["-o", "json", "-e", sql]).stdout);
    assert_eq!((read.lines().count(), asked.lines().count()), (12_000, 12_000));
    assert_eq!(read.lines().zip(asked.lines()).find(|(read, asked)| read != asked), None);
    let list = ask(&cluster, &["list"]);
    assert_eq!(list[0]["user"], list[2]["user"], "the console and the command line are one person's");
    browser.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_is_made_browsed_and_queried() {
    let warehouse = tempfile::tempdir().unwrap();
    let flags = ["--warehouse", warehouse.path().to_str().unwrap()];
    // It starts a runtime of its own.
    let cluster = tokio::task::block_in_place(|| Cluster::start_replicated_with(1, 1, 2, &flags));
    let Some(mut browser) = open(&cluster, false).await else { return };
    let typed = "CREATE DATABASE shop;
CREATE TABLE shop.sales (region STRING COMMENT '<i>where</i>', amount DECIMAL(7, 2), day DATE) USING parquet PARTITIONED BY (day);
INSERT INTO shop.sales VALUES (\"<b>north</b>\", 10.5, DATE '2026-01-05'), ('south', NULL, DATE '2026-01-05');
CREATE VIEW shop.regions AS SELECT DISTINCT region FROM shop.sales;
SELECT 1; SELECT amuont FROM shop.sales";
    browser.write("#script", typed).await;
    run(&mut browser, "failed").await;
    assert_eq!(browser.eval(SELECTED).await, "amuont");
    assert_eq!(browser.eval(ROWS).await, json!(["1"]));
    look_at(&mut browser, "spark").await;

    for link in ["Catalog", "shop"] {
        browser.follow(link).await;
        browser.until(READ).await;
    }
    assert_eq!(browser.eval(&texts("#tables tbody tr")).await, json!(["regions\tview", "sales\ttable"]));
    look_at(&mut browser, "catalog").await;
    browser.follow("sales").await;
    browser.until(READ).await;
    assert_eq!(
        browser.eval(&texts("#columns tbody tr")).await,
        json!(["region\tstring\t<i>where</i>", "amount\tdecimal(7,2)", "day (partition)\tdate"])
    );
    let both = json!(["<b>north</b>\t10.50\t2026-01-05", "south\tNULL\t2026-01-05"]);
    assert_eq!(browser.eval(&format!("{ROWS}.sort()")).await, both);
    assert_eq!(
        browser.eval(&format!("{}.slice(0, 3)", texts("#details dt"))).await,
        json!(["Rows", "Size", "Owner"])
    );
    assert_eq!(browser.eval(&format!("{}[0]", texts("#details dd"))).await, "2");
    look_at(&mut browser, "table").await;

    browser.follow("Query in the console").await;
    assert_eq!(browser.eval(&texts("#tables summary")).await, json!(["shop.regions", "shop.sales"]));
    // The editor holds a query of the table already.
    browser.eval("document.querySelector('#script').value = ''").await;
    browser.write("#script", "SELECT * FROM shop.sales ORDER BY region").await;
    run(&mut browser, "finished").await;
    assert_eq!(browser.eval(ROWS).await, both);
    assert_eq!(browser.complaints(&cluster.ui()), [""; 0]);
    browser.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lake_table_shows_its_history_and_files_and_a_job_the_files_that_it_has_touched() {
    let warehouse = tempfile::tempdir().unwrap();
    let flags = ["--warehouse", warehouse.path().to_str().unwrap()];
    let cluster = tokio::task::block_in_place(|| Cluster::start_replicated_with(1, 1, 2, &flags));
    let Some(mut browser) = open(&cluster, false).await else { return };
    for format in firesteel_tests::rounds(vec!["iceberg"], vec!["delta", "iceberg", "paimon"]) {
        let statements = format!(
            "CREATE TABLE {format} USING {format} PARTITIONED BY (region) AS SELECT 1 AS id, 'south' AS region;
             INSERT INTO {format} VALUES (2, '<b>north'), (3, '<b>north');
             UPDATE {format} SET id = 4 WHERE region = 'south';
             SELECT * FROM {format} WHERE id = 4"
        );
        let run = cluster.run(["--name", format, "-e", &statements]);
        assert_eq!(run.code, 0, "{}", run.stderr);
        let status = named_application(&cluster, format);
        let jobs: Vec<&Value> = items(&status, "jobs").collect();
        let [.., update, select] = jobs[..] else { panic!("{status:#}") };
        for (job, one_each) in [(update, ["Added", "Removed"]), (select, ["Read", "Skipped"])] {
            let id = status["id"].as_str().unwrap();
            browser.open(&format!("{}/app/{id}/statement/{}", cluster.ui(), job["number"])).await;
            let cells = one_each.map(|label| format!("#files [data-label={label}]")).join(", ");
            assert_eq!(browser.eval(&texts(&cells)).await, json!(["1", "1"]), "{job:#}");
        }

        browser.open(&format!("{}/sql/catalog?table={format}", cluster.ui())).await;
        let partitions = json!(["region = <b>north", "region = south"]);
        for (tab, column, expected) in [
            ("Files", "Partition", &partitions),
            ("Files", "Rows", &json!(["1", "2"])),
            ("Partitions", "Partition", &partitions),
            ("Partitions", "Files", &json!(["1", "1"])),
        ] {
            show(&mut browser, tab).await;
            let cells = texts(&format!("#listed [data-label={column}]"));
            assert_eq!(&browser.eval(&format!("{cells}.sort()")).await, expected, "{format}, {tab}");
        }
        show(&mut browser, "History").await;
        assert_eq!(browser.eval("document.querySelectorAll('#listed tbody tr').length").await, 3, "{format}");
    }
    look_at(&mut browser, "history").await;
    assert_eq!(browser.complaints(&cluster.ui()), [""; 0]);
    browser.close().await;
}

/// Goes to a tab of a table's page, unless it is open.
async fn show(browser: &mut Browser, tab: &str) {
    browser.until(READ).await;
    if browser.eval(&texts("main .tabs [aria-current]")).await != json!([tab]) {
        let link = format!(
            "[...document.querySelectorAll('main .tabs a')].find((a) => a.innerText == '{tab}').href"
        );
        let link = browser.eval(&link).await;
        browser.open(link.as_str().expect("there is such a tab")).await;
        browser.until(READ).await;
    }
}
