//! Thirty people with default settings each run one tiny cell at the same moment, also beside a notebook that has all cores.

use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::procs::wait_for;
use firesteel_tests::pyspark;
use std::io::{BufRead, BufReader, Lines, Write};
use std::process::{ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

const PEOPLE: usize = 30;
const WORKERS: usize = 4;
const WORKER_CORES: u32 = 4;
const CORES: usize = WORKERS * WORKER_CORES as usize;

struct Notebook {
    input: ChildStdin,
    output: Lines<BufReader<ChildStdout>>,
    _process: Started,
}

impl Notebook {
    /// Python and the session have started, which on few real cores would take longer than any wait for an executor.
    fn open(cluster: &Cluster, cell: &str) -> Self {
        let mut python = Command::new(pyspark::environment().join("bin/python"));
        python.arg(pyspark::file("checks/notebook_wait.py"));
        python.args([&cluster.masters[0].ready_text("connect"), cell]).current_dir(cluster.dir());
        let mut process = Started::as_it_is(python.stdin(Stdio::piped()).stdout(Stdio::piped()));
        let mut output = BufReader::new(process.stdout()).lines();
        output.next().expect("it gets ready").expect("text");
        Self { input: process.stdin(), output, _process: process }
    }

    fn run_cell(&mut self) {
        writeln!(self.input).expect("it listens");
    }

    /// `None` if the cell has failed.
    fn seconds(&mut self) -> Option<f64> {
        self.output.next()?.ok()?.parse().ok()
    }
}

pub fn run() {
    println!("== wide-cluster: {PEOPLE} notebooks on {CORES} cores, and the time of their first cells");
    for long_cell in [None, Some("udf"), Some("mapInArrow")] {
        let Some(cluster) = pyspark::with_workers(Cluster::start_with(0, WORKER_CORES, "32g"), WORKERS)
        else {
            std::process::exit(1)
        };
        let mut people = Vec::from_iter((0..PEOPLE).map(|_| Notebook::open(&cluster, "tiny")));
        let _long = long_cell.map(|cell| take_all_cores(&cluster, cell));

        people.iter_mut().for_each(Notebook::run_cell);
        let mut seconds = Vec::from_iter(people.iter_mut().filter_map(Notebook::seconds));
        seconds.sort_by(f64::total_cmp);
        let beside = long_cell.map_or("alone".to_owned(), |cell| format!("beside a long {cell}"));
        let median = seconds.get(seconds.len() / 2).unwrap_or(&f64::NAN);
        let longest = seconds.last().unwrap_or(&f64::NAN);
        println!(
            "  {beside:<26} {} fail; median {median:.1} s, longest {longest:.1} s",
            PEOPLE - seconds.len()
        );
    }
}

fn take_all_cores(cluster: &Cluster, cell: &str) -> Notebook {
    let rows = cluster.dir().join("rows");
    std::fs::create_dir(&rows).expect("a new directory");
    // Each file is worth a task, and all are one on the disk.
    let original = cluster.dir().join("rows.txt");
    std::fs::write(&original, format!("{:99}\n", "row").repeat(1 << 20)).expect("a file");
    for number in 0..2 * CORES {
        std::fs::hard_link(&original, rows.join(format!("{number}.txt"))).expect("a link");
    }

    let mut notebook = Notebook::open(cluster, cell);
    notebook.run_cell();
    wait_for("the long cell to have all cores", Duration::from_secs(120), || {
        let executors = cluster.engines("executor").len();
        if executors == CORES { Ok(()) } else { Err(format!("{executors} executors")) }
    });
    notebook
}
