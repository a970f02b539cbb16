//! `scripts/release.sh`, from programs that are there. The workflow for a tag builds them, and tries the wheel.

use firesteel_tests::cluster::Run;
use firesteel_tests::pyspark::{environment, installed, printed};
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

const NAME: &str = concat!("firesteel-", env!("CARGO_PKG_VERSION"));
const PROGRAMS: [&str; 5] =
    ["submit", "firesteel-master", "firesteel-worker", "firesteel-supervisor", "firesteel-engine"];

/// Programs for Arm, which the script must not need to run: an ELF header and the version of a symbol.
fn arm_programs(glibc: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let content =
        [&b"\x7fELF"[..], &[0; 14], b"\xb7\0\0GLIBC_2.17\0GLIBC_", glibc.as_bytes(), b"\0"].concat();
    for program in PROGRAMS {
        let path = directory.path().join(program);
        std::fs::write(&path, &content).unwrap();
        std::fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    }
    directory
}

fn release(programs: &TempDir, target: &str, to: &Path) -> Option<Run> {
    let hatchling = installed("hatchling")?;
    let path = format!("{}/bin:{}", environment().display(), std::env::var("PATH").unwrap());

    let mut command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/release.sh"));
    command.args(["--no-image", "--target", target]).arg(to);
    command.env("FIRESTEEL_BIN_DIR", programs.path()).env("PATH", path);
    command.env("PIP_NO_INDEX", "1").env("PIP_FIND_LINKS", hatchling);
    Some(Run::of(command.output().unwrap()))
}

#[test]
fn a_release_has_its_files_with_checksums_and_licences() {
    let dist = tempfile::tempdir().unwrap();
    let Some(run) = release(&arm_programs("2.28"), "aarch64", dist.path()) else { return };
    assert_eq!(run.code, 0, "{run:?}");

    let licences = format!("{NAME}-aarch64-licenses.txt");
    let archive = format!("{NAME}-aarch64.tar.gz");
    let wheel = format!("{NAME}-py3-none-manylinux_2_28_aarch64.whl");
    let output_of = |program: &str, arguments: &[&str]| {
        printed(Command::new(program).args(arguments).current_dir(dist.path()))
    };
    let checked = output_of("sha256sum", &["--check", "SHA256SUMS"]);
    for file in [&licences, &archive, &wheel] {
        assert!(checked.contains(&format!("{file}: OK")), "{checked}");
    }
    assert_eq!(std::fs::read_dir(dist.path()).unwrap().count(), 4);

    let text = std::fs::read_to_string(dist.path().join(licences)).unwrap();
    for part in ["\ntokio 1.", ": NOTICE.txt", ": librdkafka/LICENSE\n", ": openssl/LICENSE.txt"] {
        assert!(text.contains(part), "{part}");
    }
    assert!(!text.contains("\nproptest ") && !text.contains("\nfiresteel-"));

    let packed = format!("{NAME}-aarch64/THIRD-PARTY-LICENSES.txt");
    assert!(output_of("tar", &["-xzOf", &archive, &packed]) == text);
    let entries = output_of("tar", &["-tvzf", &archive]);
    assert!(entries.lines().all(|entry| entry.contains(" 0/0 ")), "{entries}");
    let listed = output_of("python3", &["-m", "zipfile", "--list", &wheel]);
    assert!(listed.contains("share/firesteel/THIRD-PARTY-LICENSES.txt"), "{listed}");
}

#[test]
fn programs_for_a_newer_glibc_or_another_machine_make_no_release() {
    let dist = tempfile::tempdir().unwrap();
    for (glibc, target, words) in [
        ("2.35", "aarch64", "need glibc 2.35"),
        ("2.28", "x86_64", "are not for x86_64"),
        ("2.28", "arm", "--target takes x86_64 or aarch64"),
    ] {
        let Some(run) = release(&arm_programs(glibc), target, dist.path()) else { return };

        assert!(run.code != 0 && run.stderr.contains(words), "{run:?}");
        let left = std::fs::read_dir(dist.path()).unwrap().map(|entry| entry.unwrap().path());
        assert_eq!(Vec::from_iter(left), Vec::<PathBuf>::new());
    }
}
