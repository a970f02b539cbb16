//! Files as people have them, through executors in both modes.

use firesteel_tests::cluster::{Cluster, Run};
use std::ffi::OsString;

const MODES: [&str; 2] = ["staged", "pipelined"];
/// Cuts whatever may be cut.
const IN_PIECES: [&str; 6] = [
    "--conf",
    "firesteel.staged.maxTasks=6",
    "--conf",
    "firesteel.staged.bytesPerTask=1",
    "--conf",
    "firesteel.scan.bytesPerPartition=1",
];

struct Files(Cluster);

impl Files {
    fn start() -> Self {
        Self(Cluster::start(2, 1))
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.0.dir().join(name), content).unwrap();
    }

    /// Runs `SELECT …` over the table `t` of a file.
    fn run(&self, mode: &str, file: &str, columns: &str, options: &str, query: &str) -> Run {
        let format = if file.ends_with("json") { "JSON" } else { "CSV" };
        let options = if options.is_empty() { String::new() } else { format!("OPTIONS ({options})") };
        let location = self.0.dir().join(file);
        let script = self.0.script(
            &format!("{file}.sql"),
            &format!(
                "CREATE EXTERNAL TABLE t {columns} STORED AS {format} LOCATION '{}' {options};\n{query};\n",
                location.display()
            ),
        );
        let mode = format!("firesteel.execution.mode={mode}");
        let args = ["-o", "csv", "--conf", &mode].into_iter().chain(IN_PIECES).map(OsString::from);
        self.0.run(args.chain([script.into_os_string()]).collect::<Vec<_>>())
    }

    #[track_caller]
    fn same(&self, file: &str, columns: &str, options: &str, query: &str, expected: &str) {
        for mode in MODES {
            let run = self.run(mode, file, columns, options, query);
            assert_eq!((run.stdout.as_str(), run.code), (expected, 0), "{file}, {mode}: {}", run.stderr);
        }
    }
}

#[test]
fn nothing_beyond_the_sample_is_cut_or_left_out() {
    let files = Files::start();
    let refuses = |file: &str, options: &str, query: &str, words: &str| {
        let run = files.run(MODES[0], file, "", options, query);
        assert!(run.code != 0 && run.stderr.contains(words), "{query}: {}", run.stderr);
    };

    let two_rows = "'format.schema_infer_max_rec' '2'";
    let early = "2024-01-01,2024-01-01 10:00:00\n".repeat(2);
    files.write("times.csv", format!("day,at\n{early}2024-01-02 08:30:00,2024-01-01 10:00:00.25\n"));
    refuses(
        "times.csv",
        two_rows,
        "SELECT max(day) FROM t",
        "day is '2024-01-02 08:30:00', which has a time",
    );
    refuses("times.csv", two_rows, "SELECT max(at) FROM t", "more decimals");
    files.write("whole.csv", format!("day,at\n{early}2024-01-02 00:00:00,2024-01-01 11:00:00.000\n"));
    files.same(
        "whole.csv",
        "",
        two_rows,
        "SELECT max(day) d, max(at) a FROM t",
        "d,a\n2024-01-02,2024-01-01T11:00:00\n",
    );

    let early = format!("{{\"text\": \"{}\"}}\n", "x".repeat(5000)).repeat(2000);
    files.write("keys.json", format!("{early}{{\"text\": \"y\", \"late\": 1}}\n"));
    refuses("keys.json", "", "SELECT * FROM t WHERE text = 'y'", "the key 'late'");
    files.same("keys.json", "", "", "SELECT text FROM t WHERE text = 'y'", "text\ny\n");
}

#[test]
fn what_is_said_of_files_and_what_they_say_reaches_executors() {
    let files = Files::start();
    files.write("probe.csv", "id,temp\n1,20.5\n2,NA\n3,21.5\n");
    let mean = "SELECT count(*) AS n, avg(temp) AS mean FROM t";
    files.same(
        "probe.csv",
        "(id INT, temp DOUBLE)",
        "'format.null_regex' '^(NA|)$'",
        mean,
        "n,mean\n3,21.0\n",
    );
    files.write(
        "people.json",
        "[\n  {\"id\": 1, \"town\": \"Turin\"},\n  {\"id\": 2, \"town\": \"Graz\"}\n]\n",
    );
    for options in ["'format.newline_delimited' 'false'", ""] {
        files.same(
            "people.json",
            "",
            options,
            "SELECT id, town FROM t ORDER BY id",
            "id,town\n1,Turin\n2,Graz\n",
        );
    }
    files.write("dates.csv", "d;n~03/12/2024;1,5~");
    let options = "'format.date_format' '%d/%m/%Y', 'format.terminator' '~'";
    files.same("dates.csv", "(d DATE, n DOUBLE)", options, "SELECT * FROM t", "d,n\n2024-12-03,1.5\n");
    let sheet: Vec<u8> = "\u{feff}Sales\r\nstück;betrag\r\n1.000;2.500,75\r\n2;1,25\r\n"
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    files.write("sheet.csv", sheet);
    files.same(
        "sheet.csv",
        "",
        "",
        "SELECT sum(\"stück\") AS n, sum(betrag) AS x FROM t",
        "n,x\n1002,2502.0\n",
    );
}

#[test]
fn line_breaks_in_quotes_are_no_rows_however_a_file_is_cut() {
    let files = Files::start();
    let letters: String =
        (0..3000).map(|n| format!("Eva {n},Graz,\"Dear all,\nBob, Ana,2\nbye\"\n")).collect();
    files.write("mail.csv", format!("name,town,comment\n{letters}"));
    let towns = "SELECT town, count(*) AS n FROM t GROUP BY town ORDER BY town";
    for columns in ["(name VARCHAR, town VARCHAR, comment VARCHAR)", ""] {
        for options in ["", "'format.newlines_in_values' 'true'"] {
            files.same("mail.csv", columns, options, towns, "town,n\nGraz,3000\n");
        }
    }
}

#[test]
fn notices_and_errors_name_line_column_and_value() {
    let files = Files::start();
    files.write("sales.csv", "town,amount\nGraz,1.5\nBrno,2.5\nCork,3.5\nTotal,n/a.\n");
    for mode in MODES {
        let run = files.run(mode, "sales.csv", "", "", "SELECT count(*) AS n FROM t");
        assert_eq!(run.stdout, "n\n4\n");
        assert!(
            run.stderr.contains("sales.csv: amount is text because of line 5: 'n/a.'"),
            "{mode}: {}",
            run.stderr
        );
        let run =
            files.run(mode, "sales.csv", "(town VARCHAR, amount DOUBLE)", "", "SELECT sum(amount) FROM t");
        assert_eq!(run.code, 1);
        let told = "sales.csv:5: amount is 'n/a.', which is not a number";
        assert!(
            run.stderr.contains(told) && run.stderr.contains("('format.null_value' 'n/a.')"),
            "{mode}: {}",
            run.stderr
        );
    }
}

#[test]
fn a_quoted_path_is_a_table_in_sparks_sql() {
    let files = Files::start();
    let directory = files.0.dir().display();
    let rows = "Graz;15.01.2026;1.250,50\n".repeat(3000);
    files.write("sales.csv", format!("Sales\nshop;day;amount\n{rows}\"Bad\nIschl\";16.01.2026;0,25\n"));
    let run = |flags: &[&str], script: &str| {
        let start = ["--dialect", "spark", "-o", "csv"];
        files.0.run([&start, &IN_PIECES[..], flags, &["-e", script]].concat())
    };

    for mode in MODES {
        let script = format!(
            "INSERT OVERWRITE DIRECTORY '{directory}/copy' USING json SELECT * FROM '{directory}/sales.csv';
             SELECT sum(s.amount) AS amount, max(day) AS day, count(*) AS n FROM '{directory}/copy/' s"
        );
        let copied = run(&["--conf", &format!("firesteel.execution.mode={mode}")], &script);
        assert_eq!(copied.stdout, "amount,day,n\n3751500.25,2026-01-16,3001\n", "{}", copied.stderr);
    }

    let script = format!("DESCRIBE '{directory}/sales.csv' WITH (decimal ',')");
    let described = run(&[], &script);
    assert_eq!(described.stdout, "col_name,data_type,comment\nshop,string,\nday,date,\namount,double,\n");
    assert!(!described.stderr.contains("ignored"), "{}", described.stderr);
    let forbidden = run(&["--conf", "spark.sql.runSQLOnFiles=false"], &script);
    assert!(forbidden.code == 1 && forbidden.stderr.contains("allows only tables"), "{}", forbidden.stderr);
}
