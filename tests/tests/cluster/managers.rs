//! Applications that bring their own cluster, on a real Kubernetes and a real YARN. The cases are in `tests/kubernetes` and `tests/yarn`.

use firesteel_tests::programs::target_dir;
use firesteel_tests::pyspark::installed;
use firesteel_tests::{Share, chosen_case, is_long, missing_tool, pytest, tools};
use std::path::{Path, PathBuf};
use std::process::Command;

fn folder(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(name)
}

fn has_airflow() -> bool {
    !is_long() || tools::find("airflow", target_dir().join("airflow/versions")).is_some()
}

/// Each manager's start is costly, so they take turns.
#[test]
fn jobs_run_on_yarn_and_on_kubernetes() {
    // `--case` names a case of pytest, which either of them may have.
    let managers = ["yarn", "kubernetes"];
    for manager in if chosen_case().is_some() { managers.into() } else { Share::half().take(managers) } {
        if manager == "yarn" { on_yarn() } else { on_kubernetes() }
    }
}

fn on_kubernetes() {
    if !rustix::process::geteuid().is_root() {
        return missing_tool("the ids of a kubelet's user namespace, which only root can give");
    }
    let has_tools = tools::find("kubernetes", target_dir().join("kubernetes/base.release")).is_some()
        && installed("pytest").is_some()
        && has_airflow();
    if has_tools {
        pytest::assert_bed_passes(
            &mut Command::new(folder("kubernetes/run.py")),
            "tests/kubernetes",
            Share::of(0, 5),
        );
    }
}

fn on_yarn() {
    let Some((python, pytest)) = installed("bin/python").zip(installed("pytest")) else { return };
    if tools::find("yarn", target_dir().join("hadoop/yarn/versions")).is_some() && has_airflow() {
        let mut command = Command::new(python);
        command
            .args(["-B", "-m", "pytest", "-pno:cacheprovider"])
            .arg(folder("yarn"))
            .env("PYTHONPATH", pytest);
        pytest::assert_bed_passes(&mut command, "tests/yarn", Share::of(0, 7));
    }
}
