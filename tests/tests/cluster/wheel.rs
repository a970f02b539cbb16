//! The wheel, made of the programs that the tests have built, as somebody uses it who has no checkout.

use firesteel_tests::cluster::{Run, binary};
use firesteel_tests::procs;
use firesteel_tests::pyspark::{environment, file, installed, printed};
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const PACKAGES: &str = "import site; print(site.getsitepackages()[0], end='')";
const SQUARES: &str = r#"from pyspark import SparkContext
sc = SparkContext(appName="CoreExample")
squared = sc.parallelize([1, 2, 3, 4, 5]).map(lambda x: x * x)
print(squared.collect())
"#;

/// A home directory with the virtual environment `env`. What was started there is stopped with it.
struct Home(TempDir);

impl Home {
    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// A program in this home, from a shell in which the environment is not active.
    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(self.path(program));
        command.env_clear().env("HOME", self.0.path()).env("PATH", "/usr/bin:/bin");
        command.current_dir(self.path("project"));
        command
    }

    /// The test asks no registry: the environment sees the libraries that `scripts/get-pyspark.sh` has installed.
    fn with(wheel: &Path) -> Self {
        let home = Self(tempfile::tempdir().unwrap());
        std::fs::create_dir(home.path("project")).unwrap();
        let python = || Command::new(environment().join("bin/python"));
        printed(python().args(["-m", "venv", "--without-pip"]).arg(home.path("env")));
        let packages = printed(home.command("env/bin/python").args(["-c", PACKAGES]));
        let libraries = printed(python().args(["-c", PACKAGES]));
        let libraries = format!("{libraries}\n{0}/pytest\n{0}/py4j", environment().display());
        std::fs::write(Path::new(&packages).join("libraries.pth"), libraries).unwrap();
        let mut pip = home.command("env/bin/python");
        printed(pip.args(["-m", "pip", "install", "--no-index", &format!("{}[spark]", wheel.display())]));
        home
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        drop(self.command("env/bin/stop-all.sh").output());
    }
}

fn make_wheel(hatchling: &Path, to: &Path) -> PathBuf {
    let mut make = Command::new(Path::new(REPOSITORY).join("scripts/make-wheel.sh"));
    make.arg(to).env("PATH", format!("{}/bin:/usr/bin:/bin", environment().display()));
    make.env("FIRESTEEL_BIN_DIR", binary("submit").parent().unwrap());
    printed(make.env("PIP_NO_INDEX", "1").env("PIP_FIND_LINKS", hatchling)).trim().into()
}

fn script_of_the_readme() -> String {
    let readme = std::fs::read_to_string(Path::new(REPOSITORY).join("README.md")).unwrap();
    readme.split_once("```python\n").unwrap().1.split_once("```").unwrap().0.to_owned()
}

/// `python job.py` and a team's tests need no other step, and leave nothing behind.
fn assert_runs_without_a_cluster(home: &Home) {
    let temporary = home.path("tmp");
    std::fs::create_dir(&temporary).unwrap();
    let python = |arguments: &[&str]| {
        printed(home.command("env/bin/python").args(arguments).env("TMPDIR", &temporary))
    };
    std::fs::write(home.path("project/job.py"), script_of_the_readme()).unwrap();
    assert!(python(&["job.py"]).contains("| north|        400|\n+--"));
    printed(Command::new("cp").arg("-r").arg(file("local")).arg(home.path("project/suite")));
    let summary =
        python(&["-m", "pytest", "-q", "-n", "2", "--dist=loadfile", "--basetemp=../basetemp", "suite"]);
    assert!(summary.contains("\n55 passed"), "{summary}");
    assert_eq!(procs::under(home.0.path()), []);
    assert_eq!(std::fs::read_dir(&temporary).unwrap().count(), 0);
}

/// A newcomer needs no other command and no master's URL, and meets only Spark's SQL.
fn assert_one_command_is_enough(home: &Home) {
    let assert_says = |line: &[&str], code: i32, stdout: &str, stderr: &str| {
        let run = Run::of(home.command("env/bin/firesteel").args(line).output().unwrap());
        assert!(
            run.code == code && run.stdout.contains(stdout) && run.stderr.contains(stderr),
            "{line:?}: {run:?}"
        );
    };
    assert_says(&["sql", "-e", "SELECT 7 / 2"], 0, "3.5", "in local mode");
    assert_says(&["doctor"], 0, "local mode", "");
    assert_says(&["status"], 0, "PySpark runs on Firesteel", "");

    follow(home, "tutorial.md");
    assert_says(&["list"], 3, "", "`firesteel start`");

    // Ours stands in for Spark's.
    std::os::unix::fs::symlink("submit", home.path("env/bin/spark-submit")).unwrap();
    follow(home, "moving.md");
}

/// Saves a page's scripts, and runs its commands. Each has to print the lines below it, in which `…` stands for anything.
fn follow(home: &Home, page: &str) {
    let text = std::fs::read_to_string(Path::new(REPOSITORY).join("docs/start").join(page)).unwrap();
    for block in text.split("```").skip(1).step_by(2) {
        if let Some(script) = block.strip_prefix("python\n# ") {
            let (name, code) = script.split_once('\n').unwrap();
            let path = home.path("project").join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, code).unwrap();
            continue;
        }

        // The wheel is installed already.
        for step in
            block.split("\n$ ").skip(1).filter(|step| !step.contains("venv") && !step.starts_with("pip"))
        {
            let (line, shown) = step.split_once('\n').unwrap_or((step, ""));
            let line = line
                .replace("firesteel start", "firesteel start --cores=2 --memory=4g --port=0 --webui-port=0");
            let ports =
                ["PORT", "WEBUI_PORT", "RAFT_PORT"].map(|port| (format!("FIRESTEEL_MASTER_{port}"), "0"));
            let mut shell = home.command("/bin/sh");
            shell.envs(ports).env("PATH", format!("{}:/usr/bin:/bin", home.path("env/bin").display()));
            let run = Run::of(shell.args(["-c", &format!("{line} 2>&1")]).output().unwrap());

            assert_eq!(run.code, i32::from(shown.contains("outputs differ")), "{line}: {run:?}");
            let mut rest = run.stdout.as_str();
            for part in shown.lines().flat_map(|line| line.split('…')).flat_map(|part| part.split("  ")) {
                rest = rest
                    .split_once(part)
                    .unwrap_or_else(|| panic!("{line} does not print {part}: {run:?}"))
                    .1;
            }
        }
    }
}

#[test]
fn the_wheel_runs_scripts_without_a_cluster_and_on_one() {
    let Some(hatchling) = installed("hatchling") else { return };
    let wheels = tempfile::tempdir().unwrap();
    let wheel = make_wheel(&hatchling, wheels.path());
    let name = concat!("/firesteel-", env!("CARGO_PKG_VERSION"), "-py3-none-");
    assert!(wheel.to_str().unwrap().contains(name), "{wheel:?}");
    let home = Home::with(&wheel);
    let modules = "import firesteel, importlib.metadata as m; \
                   print(*sorted({f.parts[0] for f in m.files('firesteel') if f.suffix == '.py'}))";
    assert_eq!(
        printed(home.command("env/bin/python").args(["-c", modules])),
        "_firesteel_hook.py firesteel\n"
    );
    let write = |name: &str, text: &str| std::fs::write(home.path("project").join(name), text).unwrap();
    write("orders.csv", "region,amount\nnorth,150\nsouth,50\nnorth,250\n");
    assert_runs_without_a_cluster(&home);

    // As uv and pipx offer a command.
    std::os::unix::fs::symlink(home.path("env/bin/start-all.sh"), home.path("start")).unwrap();
    let start = |arguments: &[&str]| {
        let mut command = home.command("start");
        let ports = ["PORT", "WEBUI_PORT", "RAFT_PORT"].map(|port| (format!("FIRESTEEL_MASTER_{port}"), "0"));
        Run::of(command.envs(ports).args(arguments).output().unwrap())
    };
    let mistyped = start(&["--cores=many"]);
    assert!(mistyped.code == 1 && mistyped.stderr.contains("many"), "{mistyped:?}");
    assert_eq!(procs::under(home.0.path()), []);
    let started = start(&["--cores=2", "--memory=4g", "--port=0", "--webui-port=0"]);
    assert!(started.code == 0 && started.stdout.ends_with("stop     stop-all.sh\n"), "{started:?}");
    assert_eq!(start(&[]).stdout, started.stdout, "what runs is used");
    let master = started.stdout.split_whitespace().nth(1).unwrap();

    let mut python = home.command("env/bin/python");
    assert!(printed(python.arg("job.py").env("FIRESTEEL_MASTER", master)).contains("| north|        400|"));
    assert!(printed(home.command("env/bin/submit").args(["--master", master, "list"])).contains("Orders"));
    for (script, expected) in
        [(&*script_of_the_readme(), "| north|        400|\n+--"), (SQUARES, "[1, 4, 9, 16, 25]\n")]
    {
        write("job.py", script);
        for mode in ["client", "cluster"] {
            let mut submit = home.command("env/bin/submit");
            let found = printed(submit.args(["--master", master, "--deploy-mode", mode, "job.py"]));
            assert!(found.contains(expected), "{mode}: {found}");
        }
    }

    // The default warehouse lies in the home directory's `.firesteel`, which is also the name of a write's own directory.
    let mut submit = home.command("env/bin/submit");
    let sql = "CREATE TABLE t AS SELECT 7 AS n; SELECT n FROM t";
    let found =
        printed(submit.args(["--master", master, "--deploy-mode", "cluster", "-o", "csv", "-e", sql]));
    assert!(found.ends_with("n\n7\n") && home.path(".firesteel/warehouse/t").is_dir(), "{found}");

    let mut divide = home.command("env/bin/submit");
    assert_eq!(
        printed(divide.args(["--master", master, "-o", "csv", "-e", "SELECT 7 / 2 AS n"])),
        "n\n3.5\n"
    );

    let stopped = printed(&mut home.command("env/bin/stop-all.sh"));
    assert!(stopped.contains("stopped worker-1") && stopped.contains("stopped master"), "{stopped}");
    assert_eq!(procs::under(home.0.path()), []);

    assert_one_command_is_enough(&home);
}
