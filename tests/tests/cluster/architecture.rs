//! The invariants of ARCHITECTURE.md that can be read off the dependency graph.

use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The names of everything that `package` depends on in a normal build.
fn dependencies(package: &str) -> Vec<String> {
    let output = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args(["tree", "--locked", "--edges", "normal", "--prefix", "none", "--format", "{p}", "-p", package])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .expect("cargo tree runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    text.lines().filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect()
}

#[test]
fn master_and_worker_never_link_datafusion() {
    for package in ["firesteel-master", "firesteel-worker", "firesteel-submit"] {
        let found: Vec<String> =
            dependencies(package).into_iter().filter(|name| name.starts_with("datafusion")).collect();
        assert!(found.is_empty(), "{package} links {found:?}");
    }
    assert!(
        dependencies("firesteel-engine").iter().any(|name| name == "datafusion"),
        "the test looks for the right name"
    );
}

/// An edit of a page compiles neither Raft nor the scheduler, and the consensus serves any state machine. Spark's words are read, and its
/// functions tried, without the engine; neither executors nor the session know a front end. The jail has no runtime.
#[test]
fn arrows_between_crates_point_down() {
    for (package, below, above) in [
        (
            "firesteel-master-consensus",
            "firesteel-common",
            &["firesteel-master-core", "firesteel-proto", "tonic", "axum"][..],
        ),
        ("firesteel-master-node", "firesteel-common", &["firesteel-master-pages", "maud"]),
        ("firesteel-master", "firesteel-common", &["firesteel-master-simulator"]),
        ("firesteel-jail", "landlock", &["tokio", "tonic", "axum", "firesteel-proto"]),
        ("firesteel-operators", "datafusion", &["firesteel-proto", "firesteel-spark-tree"]),
        (
            "firesteel-sources",
            "firesteel-operators",
            &["firesteel-proto", "firesteel-runtime", "firesteel-spark-tree"],
        ),
        ("firesteel-runtime", "firesteel-sources", &["firesteel-spark-tree", "clap", "tpchgen"]),
        ("firesteel-driver", "firesteel-runtime", &["firesteel-spark-tree", "tpchgen"]),
        ("firesteel-spark-sql", "firesteel-spark-tree", &["datafusion"]),
        ("firesteel-spark-connect", "firesteel-spark-plans", &["firesteel-runtime", "firesteel-proto"]),
    ] {
        let reached = dependencies(package);
        assert!(reached.iter().any(|name| name == below), "{package}: the test looks for right names");
        let found: Vec<_> = above.iter().filter(|name| reached.iter().any(|other| other == *name)).collect();
        assert!(found.is_empty(), "{package} depends on {found:?}");
    }
}

/// The layers of `engine/`, from the bottom.
const LAYERS: [&str; 5] = ["libraries", "formats", "streaming", "execution", "spark"];

struct EngineCrate {
    name: String,
    /// An index of [`LAYERS`].
    layer: usize,
    direct_dependencies: Vec<String>,
}

fn workspace_metadata() -> Value {
    let output = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args(["metadata", "--locked", "--no-deps", "--format-version", "1"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .expect("cargo metadata runs");
    serde_json::from_slice(&output.stdout).expect("metadata")
}

fn engine_crates() -> Vec<EngineCrate> {
    let metadata = workspace_metadata();
    let text = |value: &Value| value.as_str().expect("a string").to_owned();
    let engine = text(&metadata["workspace_root"]) + "/engine/";

    let engine_crate = |package: &Value| {
        let manifest = text(&package["manifest_path"]);
        let (folder, _) = manifest.strip_prefix(&engine)?.split_once('/')?;
        let layer = LAYERS.iter().position(|layer| *layer == folder);
        let dependencies = package["dependencies"].as_array().expect("dependencies");
        Some(EngineCrate {
            name: text(&package["name"]),
            layer: layer.unwrap_or_else(|| panic!("{manifest} is in no layer")),
            direct_dependencies: dependencies.iter().map(|dependency| text(&dependency["name"])).collect(),
        })
    };
    metadata["packages"].as_array().expect("packages").iter().filter_map(engine_crate).collect()
}

#[test]
fn each_layer_of_the_engine_uses_only_those_below_it() {
    let crates = engine_crates();
    assert!((0..LAYERS.len()).all(|layer| crates.iter().any(|one| one.layer == layer)));

    for lower in &crates {
        for upper in crates.iter().filter(|upper| upper.layer > lower.layer) {
            assert!(!lower.direct_dependencies.contains(&upper.name), "{} uses {}", lower.name, upper.name);
        }
    }
}

/// `connect` depends on `session` and `streaming`, so this holds for them too.
#[test]
fn sparks_server_and_session_depend_on_no_connectors_format() {
    let reached = dependencies("firesteel-spark-connect");
    assert!(reached.iter().any(|name| name == "firesteel-spark-session"));

    let formats = engine_crates().into_iter().filter(|one| LAYERS[one.layer] == "formats");
    let mut found: Vec<String> = formats.map(|one| one.name).filter(|name| reached.contains(name)).collect();
    found.sort();
    // The decoder that plain files are read with, and the table layer's own traits.
    assert_eq!(found, ["firesteel-parquet", "firesteel-sources"]);
}

#[test]
fn of_sparks_crates_only_the_server_speaks_grpc() {
    let mut crates = engine_crates();
    crates
        .retain(|one| LAYERS[one.layer] == "spark" && one.direct_dependencies.contains(&"tonic".to_owned()));

    assert_eq!(Vec::from_iter(crates.iter().map(|one| &one.name)), ["firesteel-spark-connect"]);
}

/// The sources below a directory.
fn sources(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).expect("sources") {
        let path = entry.expect("entry").path();
        if path.is_dir() {
            found.extend(sources(&path));
        } else {
            found.push(path);
        }
    }
    found
}

/// Many libraries say `test = false`, to be compiled only once. A test inside one would never run.
#[test]
fn no_test_is_in_a_library_whose_tests_are_not_built() {
    let metadata = workspace_metadata();
    let packages = metadata["packages"].as_array().expect("packages");
    let targets = packages.iter().flat_map(|package| package["targets"].as_array().expect("targets"));
    let roots =
        targets.filter(|target| target["test"] == false).filter_map(|target| target["src_path"].as_str());
    let files = roots.filter_map(|root| root.strip_suffix("/lib.rs")).flat_map(|dir| sources(Path::new(dir)));

    let mut files: Vec<PathBuf> =
        files.filter(|file| file.extension().is_some_and(|end| end == "rs")).collect();
    assert!(files.len() > 100, "only {} files were found", files.len());

    files.retain(|file| {
        let text = std::fs::read_to_string(file).expect("source");
        ["#[test]", "#[tokio::test", "#[cfg(test)]"].iter().any(|attribute| text.contains(attribute))
    });
    assert!(files.is_empty(), "these have tests that never run: {files:?}");
}

/// Local mode builds on macOS. The nightly workflow shows that; this names the usual slips at once.
#[test]
fn local_mode_leaves_what_only_linux_has_to_one_crate() {
    const LINUX_ONLY: [&str; 9] = [
        "\"/proc/",
        ":/proc/",
        "memfd_create",
        "set_parent_process_death_signal",
        "set_dumpable",
        "O_PATH",
        "pipe_with",
        "NOSIGNAL",
        "os.waitid",
    ];
    const COUNTERPARTS: [&str; 2] = ["firesteel/system.py", "firesteel/Startup.java"];
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the repository");
    let files = ["common", "engine", "proto", "submit"].into_iter().flat_map(|dir| sources(&root.join(dir)));

    let mut found = Vec::new();
    for file in files {
        let name = file.strip_prefix(root).expect("a file of the repository");
        let is_code = name.extension().is_some_and(|end| end == "rs" || end == "py" || end == "java");
        let is_exempt = name.starts_with("common/os")
            || COUNTERPARTS.iter().any(|counterpart| name.ends_with(counterpart))
            || name.iter().any(|part| part == "tests");
        if is_code && !is_exempt {
            let text = std::fs::read_to_string(&file).expect("source");
            let used = LINUX_ONLY.iter().filter(|word| text.contains(*word));
            found.extend(used.map(|word| format!("{}: {word}", name.display())));
        }
    }
    assert!(found.is_empty(), "these belong into firesteel-os: {found:?}");
}

/// What decides, in the master and in the driver.
#[test]
fn core_has_no_clock_no_random_no_io() {
    for (package, dir) in
        [("firesteel-master-core", "master/core"), ("firesteel-engine-core", "engine/execution/core")]
    {
        core_is_pure(package, dir);
    }
}

fn core_is_pure(package: &str, dir: &str) {
    let allowed = [
        package,
        "firesteel-common",
        // A checksum, of what it is given.
        "crc32fast",
        "cfg-if",
        // An application's own pattern for secrets.
        "regex",
        "regex-automata",
        "regex-syntax",
        "aho-corasick",
        "memchr",
        // Calendars without a clock, hexadecimal digits, misspellings and byte-order marks.
        "chrono",
        "num-traits",
        "data-encoding",
        "strsim",
        "encoding_rs",
        "core_detect",
        "multiversion_no_op",
        "scopeguard",
        "simdutf8",
        "serde",
        "serde_core",
        "serde_derive",
        "thiserror",
        "thiserror-impl",
        "proc-macro2",
        "quote",
        "syn",
        "unicode-ident",
    ];
    let extra: Vec<String> =
        dependencies(package).into_iter().filter(|name| !allowed.contains(&name.as_str())).collect();
    assert!(extra.is_empty(), "{dir} depends on {extra:?}");

    for path in sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(dir).join("src")) {
        let text = std::fs::read_to_string(&path).expect("source");
        for forbidden in [
            "SystemTime::now",
            "Instant::now",
            "std::fs",
            "std::net",
            "HashMap",
            "HashSet",
            "rand::",
            "tokio::",
        ] {
            let used = text
                .lines()
                .filter(|line| !line.trim_start().starts_with("//"))
                .any(|line| line.contains(forbidden));
            assert!(!used, "{} uses {forbidden}", path.display());
        }
    }
}

#[test]
fn one_version_each_of_arrow_tonic_and_prost() {
    let lock = concat!(env!("CARGO_MANIFEST_DIR"), "/../Cargo.lock");
    let lock = std::fs::read_to_string(lock).expect("Cargo.lock");
    for name in ["arrow", "tonic", "prost", "datafusion"] {
        let versions = lock.lines().filter(|line| *line == format!("name = \"{name}\"")).count();
        assert_eq!(versions, 1, "{name}");
    }
}
