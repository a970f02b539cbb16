//! Files as people have them, through executors in both modes.

use firesteel_tests::cluster::{Cluster, Run};

const MODES: [&str; 2] = ["staged", "pipelined"];
/// Cuts whatever may be cut.
const IN_PIECES: [&str; 7] = [
    "--conf=spark.sql.files.openCostInBytes=0",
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

    /// Runs a query in which `t` is the file, with these options.
    fn run(&self, mode: &str, file: &str, options: &str, query: &str) -> Run {
        let options = if options.is_empty() { String::new() } else { format!("WITH ({options})") };
        let script = format!("WITH t AS (FROM '{}' {options}) {query}", self.0.dir().join(file).display());
        let mode = format!("--conf=firesteel.execution.mode={mode}");
        self.0.run([&IN_PIECES[..], &["-o", "csv", &mode, "-e", &script]].concat())
    }

    #[track_caller]
    fn same(&self, file: &str, options: &str, query: &str, expected: &str) {
        for mode in MODES {
            let run = self.run(mode, file, options, query);
            assert_eq!((run.stdout.as_str(), run.code), (expected, 0), "{file}, {mode}: {}", run.stderr);
        }
    }
}

#[test]
fn late_rows_are_neither_cut_nor_left_out() {
    let files = Files::start();
    let early = "2024-01-01,2024-01-01 10:00:00\n".repeat(12_000);
    files.write("times.csv", format!("day,at\n{early}2024-01-02 08:30:00,2024-01-01 10:00:00.25\n"));
    let latest = "d,a\n2024-01-02 08:30:00,2024-01-01 10:00:00.25\n";
    files.same("times.csv", "", "SELECT string(max(day)) d, string(max(at)) a FROM t", latest);

    let early = format!("{{\"text\": \"{}\"}}\n", "x".repeat(5000)).repeat(2000);
    files.write("keys.json", format!("{early}{{\"text\": \"y\", \"late\": 1}}\n"));
    files.same("keys.json", "", "SELECT * FROM t WHERE text = 'y'", "late,text\n1,y\n");
}

#[test]
fn what_is_said_of_files_and_what_they_say_reaches_executors() {
    let files = Files::start();
    files.write("probe.csv", "id,temp\n1,20.5\n2,NA\n3,21.5\n");
    files.same("probe.csv", "", "SELECT count(*) AS n, avg(temp) AS mean FROM t", "n,mean\n3,21.0\n");

    files.write(
        "people.json",
        "[\n  {\"id\": 1, \"town\": \"Turin\"},\n  {\"id\": 2, \"town\": \"Graz\"}\n]\n",
    );
    files.same("people.json", "", "SELECT id, town FROM t ORDER BY id", "id,town\n1,Turin\n2,Graz\n");

    files.write("dates.csv", "d;n\n03/12/2024;1,5\n");
    files.same("dates.csv", "dateFormat 'dd/MM/yyyy'", "SELECT * FROM t", "d,n\n2024-12-03,1.5\n");

    let sheet = "\u{feff}Sales\r\nstück;betrag\r\n1.000;2.500,75\r\n2;1,25\r\n";
    files.write("sheet.csv", Vec::from_iter(sheet.encode_utf16().flat_map(u16::to_le_bytes)));
    files.same("sheet.csv", "", "SELECT sum(`stück`) AS n, sum(betrag) AS x FROM t", "n,x\n1002,2502.0\n");
}

#[test]
fn line_breaks_in_quotes_are_no_rows_however_a_file_is_cut() {
    let files = Files::start();
    let letters: String =
        (0..3000).map(|n| format!("Eva {n},Graz,\"Dear all,\nBob, Ana,2\nbye\"\n")).collect();
    files.write("mail.csv", format!("name,town,comment\n{letters}"));
    for options in ["", "multiLine true"] {
        files.same(
            "mail.csv",
            options,
            "SELECT town, count(*) AS n FROM t GROUP BY town",
            "town,n\nGraz,3000\n",
        );
    }
}

#[test]
fn a_notice_names_the_column_and_the_value_that_keeps_it_text() {
    let files = Files::start();
    files.write("sales.csv", "town,amount\nGraz,1.5\nBrno,2.5\nCork,3.5\nLinz,n/a.\n");
    for mode in MODES {
        let run = files.run(mode, "sales.csv", "", "SELECT count(*) AS n FROM t");
        assert_eq!(run.stdout, "n\n4\n");
        assert!(["amount", "n/a."].iter().all(|part| run.stderr.contains(part)), "{mode}: {}", run.stderr);
    }
}

#[test]
fn a_quoted_path_is_a_table() {
    let files = Files::start();
    let directory = files.0.dir().display();
    let rows = "Graz;15.01.2026;1.250,50\n".repeat(3000);
    files.write("sales.csv", format!("Sales\nshop;day;amount\n{rows}\"Bad\nIschl\";16.01.2026;0,25\n"));
    let run = |flags: &[&str], script: &str| {
        let start = ["-o", "csv"];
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
