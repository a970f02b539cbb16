//! Sessions at the masters' port of Spark Connect, with a plain client; `%load_ext firesteel`; `submit shell`.

use firesteel_tests::cluster::{Cluster, Run};
use firesteel_tests::kernel::Kernel;
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::pyspark::{self, printed, with_workers};
use firesteel_tests::status::{ask, items, named_application};
use firesteel_tests::terminal::Terminal;
use rustix::process::Signal;
use serde_json::Value;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
const COUNT: &str = "print(spark.range(10).count())";
/// What refusals tell the user to do.
const STOP: &str = "SparkSession.getActiveSession().stop()";
const SOON_IDLE: &str = "spark.dynamicallocation.executoridletimeout=1s";

/// A cell that makes `spark`. `settings`: calls of the builder.
fn connect(cluster: &Cluster, master: usize, parameters: &str, settings: &str) -> String {
    let address = cluster.masters[master].ready_text("connect");
    let parameters = if parameters.is_empty() { String::new() } else { format!("/;{parameters}") };
    format!("spark = SparkSession.builder.remote('{address}{parameters}'){settings}.getOrCreate()\n")
}

fn until(cluster: &Cluster, name: &str, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
    wait_for(what, LIMIT, || {
        let status = named_application(cluster, name);
        if holds(&status) { Ok(status) } else { Err(format!("{status}\n{}", cluster.logs())) }
    })
}

fn until_state(cluster: &Cluster, name: &str, state: &str) -> Value {
    until(cluster, name, state, |status| status["state"] == state)
}

fn until_no_executor(cluster: &Cluster, name: &str) {
    let holds_none =
        |status: &Value| items(status, "executors").all(|executor| !executor["ended_ms"].is_null());
    until(cluster, name, "no executor", |status| status["executor_target"] == 0 && holds_none(status));
}

fn signal_executors(cluster: &Cluster, signal: Signal) {
    let executors = cluster.engines("executor");
    assert!(!executors.is_empty());
    executors.iter().for_each(|executor| procs::kill(executor.pid, signal));
}

fn hear(cluster: &Cluster, word: &str) {
    wait_for(word, LIMIT, || if cluster.dir().join(word).exists() { Ok(()) } else { Err(cluster.logs()) });
}

#[test]
fn a_session_is_an_application_that_holds_no_core_while_it_is_idle() {
    let Some(mut cluster) = with_workers(Cluster::start(0, 1), 0) else { return };
    cluster.worker_args = vec!["--python=/bin/false".to_owned()];
    cluster.add_worker();
    assert_eq!(cluster.run(["queues", "set", "analysts"]).code, 0);
    let table = cluster.script("three.csv", "1\n2\n3\n");
    let mut kernel = Kernel::start(&cluster, Some("operate"));
    let builder = ".appName('sales').config('spark.driver.memory', '700m').config('own.setting', 'x')";
    assert_eq!(kernel.run(&connect(&cluster, 0, &format!("queue=analysts;{SOON_IDLE}"), builder)), "");
    let status = named_application(&cluster, "sales");
    let facts = ["user", "queue", "state", "deploy_mode"].map(|key| status[key].as_str().unwrap_or_default());
    assert_eq!(
        (facts, items(&status, "executors").count()),
        (["operate", "analysts", "RUNNING", "cluster"], 0)
    );
    assert_eq!(
        kernel.run("print(spark.conf.get('own.setting'), spark.conf.get('spark.driver.memory'))"),
        "x 700m"
    );

    let cache = format!(
        "spark.read.csv('{}').cache().createTempView('t'); print(spark.table('t').count())",
        table.display()
    );
    assert_eq!(kernel.run(&cache), "3");
    // A clone has the view with the files that it was bound to, and not the cache.
    assert_eq!(
        kernel.run("clone = spark.cloneSession(); print(clone.table('t').count()); clone.stop()"),
        "3"
    );
    until_no_executor(&cluster, "sales");
    std::fs::write(table, "7\n8\n9\n").unwrap();
    assert_eq!(
        kernel.run("print(spark.sql('SELECT max(_c0) FROM t').first()[0])"),
        "3",
        "it is cached still"
    );
    kernel.assert_raises(
        "spark.range(1).select('idd').show()",
        &["AnalysisException", "Did you mean one of [`id`]?"],
    );

    // Larger than what a master holds of a call, and than all windows on the way back.
    let large = "print(spark.range(1).select(F.length(F.lit('x' * 3_000_000))).first()[0])
rows = spark.range(4000).select(F.repeat(F.col('id').cast('string'), 2000)).toLocalIterator()
next(rows); print(spark.conf.get('own.setting'), 1 + sum(1 for _ in rows))";
    assert_eq!(kernel.run(large), "3000000\nx 4000");

    assert_eq!(kernel.run("spark.stop()"), "");
    until_state(&cluster, "sales", "FINISHED");
    assert_eq!(ask(&cluster, &["list"]).as_array().map(Vec::len), Some(1));
    assert!(cluster.run(["usage", "--by", "queue"]).stdout.contains("analysts"));

    cluster.worker_args.clear();
    let Some(cluster) = with_workers(cluster, 1) else { return };
    let worker = cluster.workers[1].ready_text("worker_id");
    wait_for("a worker with PySpark", LIMIT, || {
        let script = cluster.script("job.py", "");
        let run = Run::of(
            pyspark::submit(&cluster, &["--deploy-mode=cluster", "--dry-run"], &script).output().unwrap(),
        );
        if (run.stdout.clone() + &run.stderr).contains(&worker) { Ok(()) } else { Err(format!("{run:?}")) }
    });
    let function =
        "print(spark.range(3).select(F.sum(F.udf(lambda x: x * x, 'long')('id'))).first()[0]); spark.stop()";
    assert_eq!(kernel.run(&(connect(&cluster, 0, "name=functions", "") + function)), "5");
    let status = until_state(&cluster, "functions", "FINISHED");
    assert!(items(&status, "executors").all(|executor| executor["worker"] == worker), "{status}");
    cluster.assert_clean();
}

#[test]
fn a_session_outlives_leaders_and_its_own_master_and_is_its_owners_alone() {
    let Some(mut cluster) = with_workers(Cluster::start_secured(3, 0, 1), 1) else { return };
    let first_leader = cluster.leader();
    let (entry, other) = ((first_leader + 1) % 3, (first_leader + 2) % 3);
    let mut kernel = Kernel::start(&cluster, Some("operate"));
    let begin = connect(&cluster, entry, "name=travels", "")
        + "spark.range(5).createTempView('t'); print(spark.session_id)";
    let id = kernel.run(&begin);
    assert_eq!(kernel.run(COUNT), "10", "{id}\n{}", cluster.logs());

    // Each query below is under way, on executors that stand still, when a master dies.
    for (victim, word) in [(first_leader, "first"), (entry, "second")] {
        signal_executors(&cluster, Signal::STOP);
        kernel.begin(&format!(
            "spark.registerProgressHandler(lambda **_: open('{word}', 'w'))
print(spark.range(10**6).groupBy(F.col('id') % 1000).count().agg(F.sum('count')).first()[0])"
        ));
        hear(&cluster, word);
        cluster.masters[victim].kill();
        cluster.leader();
        cluster.start_master_again(victim, &[]);
        signal_executors(&cluster, Signal::CONT);
        assert_eq!(kernel.output(), "1000000", "{}", cluster.logs());
        cluster.wait_for_voters(3);
    }

    cluster.masters[entry].kill();
    let join = connect(&cluster, other, &format!("session_id={id}"), "") + "print(spark.table('t').count())";
    assert_eq!(Kernel::start(&cluster, Some("operate")).run(&join), "5");
    let mut stranger = Kernel::start(&cluster, Some("admin"));
    stranger.assert_raises(&join, &["this session is not one of admin"]);
    stranger.run(STOP);
    let in_the_owners_name = join.replace("session_id=", "firesteel.proxy-user=operate;session_id=");
    stranger.assert_raises(&in_the_owners_name, &["this session is not one of admin"]);
    let mut viewer = Kernel::start(&cluster, Some("view"));
    viewer.assert_raises(&join, &["takes somebody who may operate"]);
    let mut nobody = Kernel::start(&cluster, None);
    nobody.assert_raises(&join, &["a token is needed", "SPARK_CONNECT_AUTHENTICATE_TOKEN"]);
    stranger.run(STOP);
    viewer.run(STOP);
    let in_clear = connect(&cluster, other, "", "").replace("127.0.0.1", "localhost") + COUNT;
    stranger.assert_raises(&in_clear, &["the token came without TLS", "use_ssl=true"]);
    viewer.assert_raises(
        &(connect(&cluster, other, "token=wrong", "") + COUNT),
        &["ask the cluster's operator for a new one"],
    );
    assert_eq!(ask(&cluster, &["list"]).as_array().map(Vec::len), Some(1));
    let audit = std::fs::read_to_string(cluster.master_dir(other).join("audit.jsonl")).unwrap();
    assert!(audit.contains("not one of admin") && audit.contains("a token is needed"), "{audit}");
}

#[test]
fn a_client_hears_why_it_has_no_session_and_gets_another() {
    let Some(mut cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let mut kernel = Kernel::start(&cluster, Some("operate"));
    let brief = "firesteel.session.waittimeout=1s";
    for (parameters, builder, words) in [
        ("qeue=x", "", &["did you mean queue?"][..]),
        ("", ".config('spark.executor.memory', 'much')", &["spark.executor.memory", "much"]),
        (&format!("{brief};driver_memory=9g"), "", &["is over: it has not started within 1 s", "9 GiB"]),
    ] {
        kernel
            .assert_raises(&(connect(&cluster, 0, parameters, builder) + COUNT), &[words, &[STOP]].concat());
        assert_eq!(kernel.run(STOP), "");
    }
    assert_eq!(ask(&cluster, &["list"]).as_array().map(Vec::len), Some(1), "what is mistyped starts nothing");

    let another = |name: &str| connect(&cluster, 0, &format!("name={name}"), "") + COUNT;
    let mut holder = Kernel::start(&cluster, Some("admin"));
    assert_eq!(holder.run(&another("holder;spark.dynamicallocation.minexecutors=1")), "10");
    holder.assert_raises("spark.read.csv('orders.csv').count()", &["set firesteel.submit.workingDirectory"]);
    let second = connect(&cluster, 0, "name=second", ".config('firesteel.session.waitTimeout', '5s')");
    kernel.assert_raises(&(second + COUNT), &["no executor was granted within 5 s", "free"]);
    let id = named_application(&cluster, "holder")["id"].as_str().unwrap().to_owned();
    assert_eq!(cluster.run(["kill", &id]).code, 0);
    holder.assert_raises(COUNT, &[&format!("the session {id} is over: killed by"), "getOrCreate()"]);
    assert_eq!(kernel.run(&format!("{COUNT}; spark.stop()")), "10", "the session has stayed");

    assert_eq!(
        kernel.run(&connect(&cluster, 0, "name=brief", ".config('firesteel.session.timeout', '1s')")),
        ""
    );
    until_state(&cluster, "brief", "FINISHED");
    kernel.assert_raises(COUNT, &["is over: it was idle for 1 s (firesteel.session.timeout)"]);
    let again = format!("{STOP}\n{}; print(SparkSession.active() is spark)", another("last"));
    assert_eq!(kernel.run(&again), "10\nTrue");
    cluster.workers[0].stop();
    kernel.assert_raises(COUNT, &["is over: its worker has stopped"]);
    cluster.assert_clean();
}

#[test]
fn the_extension_runs_cells_of_sql_and_draws_a_bar_that_leads_to_the_job() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let mut kernel = Kernel::start(&cluster, Some("operate"));
    let package = Path::new(env!("CARGO_MANIFEST_DIR")).join("../engine/python");
    let load = format!(
        "import types
def display(data, **_): shown.append(data['text/html']); open('shown', 'w'); return types.SimpleNamespace(update=display)
sys.modules['IPython.display'] = types.SimpleNamespace(display=display)
shown, magics = [], []
sys.path.append('{}'); import firesteel
firesteel.load_ipython_extension(types.SimpleNamespace(
    kernel=True, user_ns=globals(), register_magic_function=lambda magic, kind: magics.append(magic)))\n",
        package.display()
    );
    assert_eq!(kernel.run(&(load + &connect(&cluster, 0, "name=magic", ""))), "");
    let cell = r#"table = magics[0]('few --limit 2', '''CREATE TEMP VIEW v AS SELECT id, '<b>;' AS s, NULL AS n FROM range(5); -- one; two
SELECT * FROM v ORDER BY id;''')
print(table, '<td>&lt;b&gt;;</td>' in table._repr_html_(), few.count())"#;
    let table = "id  s     n\n0   <b>;  NULL\n1   <b>;  NULL\n(the first 2 rows; --limit shows more) True 5";
    assert_eq!(kernel.run(cell), table);
    until(&cluster, "magic", "a job of that name", |status| {
        status["jobs"].to_string().contains("FROM v ORDER BY id")
    });

    signal_executors(&cluster, Signal::STOP);
    let _ = std::fs::remove_file(cluster.dir().join("shown"));
    kernel.begin("shown.clear(); spark.range(10).count(); print(shown[0], shown[-1], sep='\\n')");
    hear(&cluster, "shown");
    signal_executors(&cluster, Signal::CONT);
    let shown = kernel.output();
    let (bar, end) = shown.split_once('\n').unwrap();
    assert!(bar.starts_with("<progress") && end.contains("took"), "{shown}");
    let page = end.split('"').find_map(|part| part.strip_prefix(&cluster.ui())).expect(&shown);
    assert!(page.contains("/statement/"), "{page}");
    wait_for("the job's page", LIMIT, || {
        cluster
            .get(&cluster.ui(), page)
            .and_then(|html| if html.starts_with("HTTP/1.1 200") { Ok(()) } else { Err(html) })
    });
}

fn shell(cluster: &Cluster, flags: &[&str]) -> Command {
    let mut command = pyspark::submit(cluster, flags, Path::new("shell"));
    command.env_remove("PYSPARK_DRIVER_PYTHON_OPTS").env_remove("PYTHONSTARTUP").env("HOME", cluster.dir());
    command
}

#[test]
fn the_shell_has_a_session_takes_ctrl_c_for_one_line_and_gives_its_executors_back() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let mut terminal =
        Terminal::start(shell(&cluster, &["-c", "spark.dynamicAllocation.executorIdleTimeout=1s"]));
    terminal.until(">>> ");
    terminal.press("print(sql('SELECT 6 * 7').first()[0], sc.appName.upper())\n");
    terminal.until("42 SHELL");
    terminal.press(
        "spark.range(10**15).agg(F.max('id')).show() if (F := __import__('pyspark').sql.functions) else 0\n",
    );
    terminal.until(" % · ");
    terminal.press("\x03");
    terminal.until("KeyboardInterrupt");
    terminal.until(">>> ");
    terminal.press("print(spark.range(77).count() * 2)\n");
    terminal.until("154");
    until_no_executor(&cluster, "shell");
    terminal.press("\x04");
    assert_eq!(terminal.program.finish().code, 0);
    until_state(&cluster, "shell", "FINISHED");

    let terminal = Terminal::start(shell(&cluster, &["--name", "killed"]));
    terminal.until(">>> ");
    let pythons = || procs::under(cluster.dir()).iter().filter(|p| p.command.contains(" -q -i")).count();
    assert_eq!(pythons(), 1);
    let id = named_application(&cluster, "killed")["id"].as_str().unwrap().to_owned();
    assert_eq!(cluster.run(["kill", &id]).code, 0);
    assert_eq!(terminal.program.finish().code, 5);
    assert_eq!(pythons(), 0);
}

#[test]
fn the_shell_starts_the_program_that_sparks_variables_name() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let kernel = "echo 'print(spark.range(3).count())' | python -i 2>/dev/null";
    let jupyter = cluster.script("jupyter", &format!("#!/bin/sh\necho \"$2\"\n{kernel}\n"));
    std::fs::set_permissions(&jupyter, std::fs::Permissions::from_mode(0o755)).unwrap();
    let mut command = shell(&cluster, &[]);
    command.env("PYSPARK_DRIVER_PYTHON", jupyter).env("PYSPARK_DRIVER_PYTHON_OPTS", "lab 'a b'");
    assert_eq!(printed(&mut command), "a b\n3\n");
    let missing = Run::of(command.env("PYSPARK_DRIVER_PYTHON", "jupiter").output().unwrap());
    assert!(missing.code == 1 && missing.stderr.contains("cannot start jupiter"), "{missing:?}");
    let remote = Run::of(shell(&cluster, &["--deploy-mode=cluster"]).output().unwrap());
    assert!(remote.code == 2 && remote.stderr.contains("sc://MASTER:15002"), "{remote:?}");
}

#[test]
fn functions_of_streams_run_beside_the_driver() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let mut kernel = Kernel::start(&cluster, Some("operate"));
    assert_eq!(kernel.run(&connect(&cluster, 0, "name=streams", "")), "");

    let script = std::fs::read_to_string(firesteel_tests::pyspark::file("streams/notebook.py")).unwrap();
    assert_eq!(
        kernel.run(&format!("{script}\ncheck(spark, '{}')", cluster.dir().display())),
        "",
        "{}",
        cluster.logs()
    );
}

#[test]
fn an_idle_session_gives_its_executors_to_one_that_waits() {
    let Some(cluster) = with_workers(Cluster::start(0, 2), 1) else { return };
    let mut kernel = Kernel::start(&cluster, Some("operate"));
    let address = cluster.masters[0].ready_text("connect");
    let cell = format!(
        "remote = '{address}/;spark.dynamicallocation.executoridletimeout=1h'\n\
         first, second = (SparkSession.builder.remote(remote).create() for _ in range(2))\n\
         print([session.range(10).count() for session in (first, second, first)])"
    );
    assert_eq!(kernel.run(&cell), "[10, 10, 10]");
}
