//! CSV and JSON files as people have them, through SQL in one process.

use arrow::util::display::array_value_to_string;
use datafusion::execution::SessionStateBuilder;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, collect};
use datafusion::prelude::SessionContext;
use datafusion_proto::bytes::{
    physical_plan_from_bytes_with_extension_codec, physical_plan_to_bytes_with_extension_codec,
};
use firesteel_engine::codec::PlanCodec;
use firesteel_engine::files::with_formats;
use firesteel_engine::notices::Notices;
use firesteel_engine::rules::{analyzer_rules, with_rules};
use firesteel_engine::session::config;
use firesteel_engine::settings::Settings;
use firesteel_runtime::error_text::friendly;
use firesteel_sources::PlanTarget;
use std::io::Write;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use tempfile::TempDir;

struct Files {
    dir: TempDir,
    ctx: SessionContext,
    told: Arc<Mutex<Vec<String>>>,
}

impl Files {
    fn new() -> Self {
        let config = config(&Settings::default(), 4)
            .unwrap()
            .set_usize("datafusion.optimizer.repartition_file_min_size", 1);
        let builder = SessionStateBuilder::new().with_default_features().with_config(config);
        // Without a registry of formats, `COPY` is DataFusion's own.
        let mut analyzers = analyzer_rules(PlanTarget::ThisProcess);
        analyzers.retain(|rule| rule.name() != "copy_as_insert");
        let builder = with_rules(builder, PlanTarget::ThisProcess).with_analyzer_rules(analyzers);
        let ctx = SessionContext::new_with_state(with_formats(builder).build());
        let told = Arc::<Mutex<Vec<String>>>::default();
        let tell = Arc::clone(&told);
        Notices::attach(&ctx, move |notice| tell.lock().unwrap().push(notice));
        Self { dir: tempfile::tempdir().unwrap(), ctx, told }
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
        let path = self.dir.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, content).unwrap();
        path
    }

    /// Makes the table `t` of a file or directory.
    async fn table(&self, name: &str, columns: &str, options: &str) -> Result<(), String> {
        let format = if name.contains(".json") { "JSON" } else { "CSV" };
        let options = if options.is_empty() { String::new() } else { format!("OPTIONS ({options})") };
        let location = self.dir.path().join(name);
        let sql = format!(
            "CREATE EXTERNAL TABLE t {columns} STORED AS {format} LOCATION '{}' {options}",
            location.display()
        );
        self.ctx.sql("DROP TABLE IF EXISTS t").await.unwrap();
        self.ctx.sql(&sql).await.map(drop).map_err(|e| friendly(&e))
    }

    async fn query(&self, sql: &str) -> Result<String, String> {
        if let Some(listings) = self.ctx.runtime_env().cache_manager.get_list_files_cache() {
            listings.clear();
        }
        let batches = match self.ctx.sql(sql).await {
            Ok(query) => query.collect().await.map_err(|e| friendly(&e))?,
            Err(error) => return Err(friendly(&error)),
        };
        let mut rows = String::new();
        for batch in batches {
            for row in 0..batch.num_rows() {
                let values = batch.columns().iter().map(|column| array_value_to_string(column, row).unwrap());
                rows += &values.collect::<Vec<_>>().join(",");
                rows.push('\n');
            }
        }
        Ok(rows)
    }

    /// The rows of a file whose columns are found.
    async fn rows(&self, name: &str, content: impl AsRef<[u8]>) -> Result<String, String> {
        self.write(name, content);
        self.table(name, "", "").await?;
        self.query("SELECT * FROM t ORDER BY 1").await
    }

    fn notices(&self) -> Vec<String> {
        self.told.lock().unwrap().clone()
    }
}

#[tokio::test]
async fn marks_for_what_is_missing() {
    let files = Files::new();
    files.write("a.csv", "id,temp\n1,20.5\n2,NA\n3,21.5\n");
    let mean = "SELECT count(*), avg(temp) FROM t";
    // By a pattern, by a text, and by itself where a number can be nothing else.
    for options in ["'format.null_regex' '^(NA|)$'", "'format.null_value' 'NA'", ""] {
        for columns in ["(id INT, temp DOUBLE)", ""] {
            files.table("a.csv", columns, options).await.unwrap();
            assert_eq!(files.query(mean).await.as_deref(), Ok("3,21.0\n"), "{options} {columns}");
        }
    }
    assert_eq!(files.notices(), ["a.csv: 'NA' in temp is read as NULL, as in line 3"]);
    files.write("b.csv", "land,n\nNA,1\nDE,2\n");
    files.table("b.csv", "", "").await.unwrap();
    assert_eq!(files.query("SELECT count(land) FROM t").await.as_deref(), Ok("2\n"), "Namibia is a country");
    files.table("b.csv", "", "'format.null_value' 'NA'").await.unwrap();
    assert_eq!(files.query("SELECT count(land) FROM t").await.as_deref(), Ok("1\n"));
}

/// Line breaks in quotes all over the file, so that any cut would be wrong.
#[tokio::test]
async fn line_breaks_in_quotes_need_no_option() {
    let files = Files::new();
    let rows: String = (0..5000).map(|n| format!("{n},\"dear Ana,\nsee you,{n}\",Graz\n")).collect();
    files.write("mail.csv", format!("n,text,town\n{rows}"));
    for columns in ["", "(n INT, text VARCHAR, town VARCHAR)"] {
        files.table("mail.csv", columns, "").await.unwrap();
        let found = files.query("SELECT town, count(*), sum(n) FROM t GROUP BY town").await;
        assert_eq!(found.as_deref(), Ok("Graz,5000,12497500\n"), "{columns}");
    }
}

/// Nobody can see from the beginning that a cut would be wrong: then the pieces do, and say what helps.
#[tokio::test]
async fn a_cut_in_quotes_is_an_error_and_never_other_rows() {
    let files = Files::new();
    let plain: String = (0..60_000).map(|n| format!("{n},plain,Graz\n")).collect();
    let text = "a,b\nc,d,e\n".repeat(20);
    let broken: String = (0..6000).map(|n| format!("{n},\"{text}\",Graz\n")).collect();
    files.write("mail.csv", format!("n,text,town\n{plain}{broken}"));
    let columns = "(n VARCHAR, text VARCHAR, town VARCHAR)";
    files.table("mail.csv", columns, "").await.unwrap();
    let count = "SELECT town, count(*) FROM t GROUP BY town";
    let error = files.query(count).await.unwrap_err();
    assert!(error.contains("mail.csv") && error.contains("format.newlines_in_values"), "{error}");
    let some = "SELECT town, count(*) FROM (SELECT town FROM t LIMIT 61000) q GROUP BY town";
    assert_eq!(files.query(some).await.as_deref(), Ok("Graz,61000\n"), "it ends before any of them can tell");
    let inner = "SELECT n FROM t WHERE town = 'e' LIMIT 1";
    assert_eq!(files.query(inner).await.as_deref(), Ok(""), "a line within quotes is no row");
    files.table("mail.csv", columns, "'format.newlines_in_values' 'true'").await.unwrap();
    assert_eq!(files.query(count).await.as_deref(), Ok("Graz,66000\n"));
}

#[tokio::test]
async fn a_large_plain_file_is_read_in_pieces() {
    let files = Files::new();
    let rows: String = (0..50_000).map(|n| format!("{n};Łódź;{}.5\n", n % 10)).collect();
    files.write("a.csv", format!("sep=;\nA title\n\nn;town;x\n{rows}"));
    files.table("a.csv", "", "").await.unwrap();
    let plan = files.ctx.sql("SELECT n FROM t").await.unwrap().create_physical_plan().await.unwrap();
    assert_eq!(plan.output_partitioning().partition_count(), 4);
    let sums = "SELECT count(*), sum(n), sum(x), min(town) FROM t";
    assert_eq!(files.query(sums).await.as_deref(), Ok("50000,1249975000,250000.0,Łódź\n"));
}

/// As in CSV: a column is what all of its values are.
#[tokio::test]
async fn json_of_numbers_and_texts_says_why_it_is_text() {
    let files = Files::new();
    let rows = files.rows("a.json", "{\"id\": 1, \"w\": 7.50}\n{\"id\": 2, \"w\": \"n/a\"}\n").await;
    assert_eq!(rows.as_deref(), Ok("1,7.50\n2,n/a\n"));
    assert_eq!(files.notices(), ["a.json: w is text because of line 2: 'n/a'"]);
    // A declared column takes numbers in quotes, and says where there is none.
    files.table("a.json", "(id INT, w DOUBLE)", "").await.unwrap();
    let error = files.query("SELECT * FROM t").await.unwrap_err();
    assert!(error.starts_with("a.json:2: ") && error.contains("'w'") && error.contains("n/a"), "{error}");
    let error = files.rows("b.json", b"{\"a\": \"\xc3\xa9\"}\n{\"a\": \"\xe9t\"}\n").await.unwrap_err();
    assert!(error.starts_with("b.json:2: ") && error.contains("format.encoding"), "{error}");
    let rows = files.rows("d.json", b"{\"a\": \"\xe9t\xe9\"}\n").await;
    assert_eq!(rows.as_deref(), Ok("été\n"));
    assert!(
        files.notices().last().is_some_and(|told| told.contains("read as windows-1252")),
        "{:?}",
        files.notices()
    );
    let error = files.rows("c.json", "[{\"a\": 1},\n{\"a\": NaN}]").await.unwrap_err();
    assert_eq!(error, "c.json:2: NaN is nothing that JSON has\nhint: write null for it");
}

#[tokio::test]
async fn json_in_any_arrangement() {
    let files = Files::new();
    let expected = Ok("1,Turin\n2,Graz\n");
    let array = "[\n  {\"id\": 1, \"town\": \"Turin\"},\n  {\"id\": 2, \"town\": \"Graz\"}\n]\n";
    let utf16: Vec<u8> = format!("\u{feff}{array}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(files.rows("a.json", array).await.as_deref(), expected);
    assert_eq!(files.rows("b.json", utf16).await.as_deref(), expected);
    assert_eq!(files.rows("c.json", format!("\u{feff}{array}")).await.as_deref(), expected);
    let lines = "{\"id\": 1, \"town\": \"Turin\"}\n{\"id\": 2, \"town\": \"Graz\"}";
    assert_eq!(files.rows("d.json", lines).await.as_deref(), expected);
    assert_eq!(files.rows("e.json", lines.replace(", ", ",\n ")).await.as_deref(), expected);
    for option in ["true", "false"] {
        files
            .table("a.json", "(id INT, town VARCHAR)", &format!("'format.newline_delimited' '{option}'"))
            .await
            .unwrap();
        assert_eq!(files.query("SELECT * FROM t").await.as_deref(), expected);
    }
    let error = files.rows("f.json", "[{\"id\": 1},\n {\"id\": 2},\n]").await.unwrap_err();
    assert_eq!(error, "f.json:3: there is a comma behind the last object\nhint: remove it");
    let error = files.rows("g.json", "{\"id\": 1}\n{\"id\" 2}\n").await.unwrap_err();
    assert!(error.starts_with("g.json:2: this is no JSON"), "{error}");
}

#[tokio::test]
async fn compressed_files_need_no_option() {
    let files = Files::new();
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    gzip.write_all(b"id,town\n1,Graz\n").unwrap();
    assert_eq!(files.rows("a.csv.gz", gzip.finish().unwrap()).await.as_deref(), Ok("1,Graz\n"));
}

#[tokio::test]
async fn an_error_says_where_and_what_helps() {
    let files = Files::new();
    files.write("a.csv", "id,amount\n1,\"x\ny\"\n2,12 kg\n");
    files.table("a.csv", "(id INT, amount DOUBLE)", "").await.unwrap();
    let error = files.query("SELECT sum(amount) FROM t").await.unwrap_err();
    assert!(error.starts_with("a.csv:2: amount is 'x y', which is not a number\nhint: "), "{error}");
    assert_eq!(files.query("SELECT sum(id) FROM t").await.as_deref(), Ok("3\n"), "nobody asks for amounts");
    // Far behind what is looked at when the table is made.
    let rows: String = (0..100_000).map(|n| format!("{n},{n}\n")).collect();
    files.write("b.csv", format!("id,amount\n{rows}7,N.N.\n"));
    files.table("b.csv", "", "").await.unwrap();
    let error = files.query("SELECT sum(amount) FROM t").await.unwrap_err();
    assert!(error.starts_with("b.csv:100002: amount is 'N.N.', which is not a whole number"), "{error}");
    files.table("b.csv", "", "'format.null_value' 'N.N.'").await.unwrap();
    assert_eq!(files.query("SELECT count(amount) FROM t").await.as_deref(), Ok("100000\n"));
}

#[tokio::test]
async fn options_have_their_effect_or_are_refused() {
    let files = Files::new();
    files.write("a.csv", "written by hand\nday;amount\n03/12/2024;1.250\n");
    let columns = "(day DATE, amount DOUBLE)";
    let options = "'format.date_format' '%d/%m/%Y', 'format.decimal' ',', 'format.skip_rows' '1'";
    for columns in ["", columns] {
        files.table("a.csv", columns, options).await.unwrap();
        assert_eq!(
            files.query("SELECT * FROM t").await.as_deref(),
            Ok("2024-12-03,1250.0\n").map(|all| match columns {
                "" => "2024-12-03,1250\n",
                _ => all,
            })
        );
    }
    files.write("b.csv", "a|b~1|2~3|4");
    files.table("b.csv", "", "'format.terminator' '~', 'format.delimiter' '|'").await.unwrap();
    assert_eq!(files.query("SELECT * FROM t").await.as_deref(), Ok("1,2\n3,4\n"));
    files.write("c.csv", "a,b\n1\n");
    files.table("c.csv", "", "'format.truncated_rows' 'true'").await.unwrap();
    assert_eq!(files.query("SELECT * FROM t").await.as_deref(), Ok("1,\n"));
    for (option, part) in [
        ("'format.encoding' 'klingon'", "format.encoding is 'klingon'"),
        ("'format.decimal' 'x'", "format.decimal is 'x'"),
        ("'format.null_regex' '('", "format.null_regex is no pattern"),
        ("'format.colour' 'red'", "colour"),
    ] {
        let error = files.table("a.csv", "", option).await.unwrap_err();
        assert!(error.contains(part), "{error}");
    }
}

#[tokio::test]
async fn files_of_one_table_may_differ() {
    let files = Files::new();
    files.write("all/a.csv", "id,town\n1,Graz\n");
    files.write("all/b.csv", "town;id\nBrno;2\n");
    files.write("all/c.csv", "id\ttown\tremark\n3\tCork\tlate\n");
    files.table("all/", "", "").await.unwrap();
    let rows = files.query("SELECT id, town, remark FROM t ORDER BY id").await;
    assert_eq!(rows.as_deref(), Ok("1,Graz,\n2,Brno,\n3,Cork,late\n"));
}

#[tokio::test]
async fn what_is_written_is_read_again() {
    let files = Files::new();
    let values = "(VALUES (1, 'a, b', DATE '2024-03-12'), (2, 'line' || chr(10) || 'break', NULL), (NULL, NULL, NULL))";
    let target = files.dir.path().join("out/");
    files
        .query(&format!(
            "COPY (SELECT * FROM {values} AS v(id, text, day)) TO '{}' STORED AS CSV",
            target.display()
        ))
        .await
        .unwrap();
    files.table("out/", "(id INT, text VARCHAR, day DATE)", "").await.unwrap();
    let rows = files.query("SELECT id, text, day FROM t ORDER BY id NULLS LAST").await;
    assert_eq!(rows.as_deref(), Ok("1,a, b,2024-03-12\n2,line\nbreak,\n,,\n"));
    files.query("INSERT INTO t VALUES (3, 'c', NULL)").await.unwrap();
    assert_eq!(files.query("SELECT sum(id), count(*) FROM t").await.as_deref(), Ok("6,4\n"));
    files.write("comma/a.csv", "id;x\n1;2,5\n");
    files.table("comma/", "", "").await.unwrap();
    assert_eq!(files.query("SELECT x FROM t").await.as_deref(), Ok("2.5\n"));
    let error = files.query("INSERT INTO t VALUES (1, 1.5)").await.unwrap_err();
    assert!(error.contains("nothing can be written to a table with numbers with decimal commas"), "{error}");
}

/// What arrives at an executor reads the same rows.
#[tokio::test]
async fn a_scan_travels_with_all_that_is_said_of_its_files() {
    let files = Files::new();
    files.write("a.csv", "x\nday;amount\n03/12/2024;1,5\n04/12/2024;~\n");
    let options = "'format.date_format' '%d/%m/%Y', 'format.null_value' '~', 'format.skip_rows' '1'";
    files.table("a.csv", "(day DATE, amount DOUBLE)", options).await.unwrap();
    let query = files.ctx.sql("SELECT amount + 1 AS more, day FROM t ORDER BY day").await.unwrap();
    let plan = query.create_physical_plan().await.unwrap();
    let sent = physical_plan_to_bytes_with_extension_codec(Arc::clone(&plan), &PlanCodec).unwrap();
    let received =
        physical_plan_from_bytes_with_extension_codec(&sent, &files.ctx.task_ctx(), &PlanCodec).unwrap();
    let names = |plan: &Arc<dyn ExecutionPlan>| {
        datafusion::physical_plan::displayable(plan.as_ref()).indent(true).to_string()
    };
    assert_eq!(names(&received), names(&plan));
    let [sent, received] = [plan, received].map(|plan| collect(plan, files.ctx.task_ctx()));
    assert_eq!(sent.await.unwrap(), received.await.unwrap());
}
