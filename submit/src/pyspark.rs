//! What a PySpark script takes along from where it is submitted.

use crate::cli::Submission;
use crate::exit::Failure;
use crate::file_uris;
use firesteel_common::settings::{self, Property};
use firesteel_common::{ApplicationSpec, DeployMode, PySpark};
use std::collections::HashSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

/// Whether a `.py` file is one. An executable one that has nothing to do with Spark is a program.
pub fn is_pyspark(text: &str, is_executable: bool, flags: &Submission) -> bool {
    !is_executable
        || ["import pyspark", "from pyspark"].iter().any(|words| text.contains(words))
        || flag_for_scripts(flags).is_some()
}

/// A flag that was given and that only such scripts take.
pub fn flag_for_scripts(flags: &Submission) -> Option<&'static str> {
    let given = [
        ("--py-files", !flags.py_files.is_empty()),
        ("--archives", !flags.archives.is_empty()),
        ("--python", flags.python.is_some()),
    ];
    given.into_iter().find(|(_, is_given)| *is_given).map(|(flag, _)| flag)
}

/// Takes `spark.files`, `spark.submit.pyFiles` and `spark.archives` for flags that are not given. `properties` has the weakest first.
/// Returns the entries that cannot be sent: shared defaults may name some that no script needs.
pub fn take_files_from_settings(flags: &mut Submission, properties: &[Property]) -> Vec<String> {
    let mut skipped = Vec::new();
    let mut listed = |key: &str, is_given: bool| {
        let of_conf = flags.conf.iter().rev().find_map(|pair| pair.strip_prefix(key)?.strip_prefix('='));
        let of_file = properties.iter().rfind(|property| property.key == key);
        let list = of_conf.or(of_file.map(|property| property.value.as_str())).filter(|_| !is_given);

        let mut paths = Vec::new();
        for entry in list.unwrap_or_default().split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
            let path = file_uris::resolved(Path::new(entry), Path::is_file);
            if file_uris::split_alias(&path).0.is_file() {
                paths.push(path);
            } else {
                // The rest of an address may hold a password.
                let name = entry.split('?').next().and_then(|path| path.rsplit('/').next());
                skipped.push(format!("{} of {key}", name.unwrap_or_default()));
            }
        }
        paths
    };

    let files = listed("spark.files", !flags.files.is_empty());
    let py_files = listed("spark.submit.pyFiles", !flags.py_files.is_empty() || flags.is_jar());
    let archives = listed("spark.archives", !flags.archives.is_empty());

    flags.files.extend(files);
    flags.py_files.extend(py_files);
    flags.archives.extend(archives.iter().map(|path| path.display().to_string()));
    skipped
}

/// All files that go along, and what the script makes of them.
pub fn shipped(flags: &Submission) -> Result<(Vec<PathBuf>, PySpark), Failure> {
    let name_of = crate::application::name_of;
    let main = flags.words.first().map(PathBuf::from);
    if let Some(file) = flags.py_files.iter().find(|file| file_uris::split_alias(file).1.is_some()) {
        return Err(Failure::usage(format!("{} cannot get another name", file.display()))
            .hint("only --files and --archives take #NAME"));
    }

    // Commands and settings often name one file in several places.
    let identity = |path: &Path| {
        (path.canonicalize().unwrap_or_else(|_| path.to_owned()), path.file_name().map(OsStr::to_owned))
    };
    let mut seen = HashSet::<_>::from_iter(main.as_deref().map(identity));

    let jars = flags.foreign.local_jars(&flags.conf, flags.is_jar());
    let libraries = flags.py_files.iter().chain(&jars).filter(|path| seen.insert(identity(path)));
    let libraries = Vec::from_iter(libraries.cloned());

    let mut files = Vec::from_iter(flags.files.iter().filter(|path| seen.insert(identity(path))).cloned());
    files.extend(libraries.iter().cloned());

    let py_files = libraries.iter().map(|file| name_of(file)).collect::<Result<_, _>>()?;
    let mut script = PySpark { py_files, ..PySpark::default() };
    for archive in &flags.archives {
        let (path, directory) =
            archive.rsplit_once('#').map_or((archive.as_str(), None), |(path, name)| (path, Some(name)));
        if file_uris::on_worker(Path::new(path)).is_some() {
            return Err(Failure::usage(format!(
                "the archive {path} is not sent along, so it cannot be unpacked"
            ))
            .hint("name an archive on this machine, without local:"));
        }

        let name = name_of(Path::new(path))?;
        if files.iter().any(|file| file.file_name() == Some(OsStr::new(&name))) {
            return Err(Failure::usage(format!("{name} is named as an archive, and once more"))
                .hint("it is either unpacked or sent as it is; a copy under another name can be the other"));
        }

        script.archives.insert(name.clone(), directory.map_or(name, str::to_owned));
        files.push(path.into());
    }
    Ok((files, script))
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// This machine's, such as `Europe/Berlin`.
pub fn time_zone() -> Option<String> {
    zone_name(variable("TZ").as_deref().unwrap_or(LOCAL_TIME), |path| std::fs::read_link(path).ok())
}

const LOCAL_TIME: &str = "/etc/localtime";
const LINKS_MAX: usize = 8;

/// `TZ` holds a name or the path of a zone's file, perhaps after a colon. Such a file is usually a link into a `zoneinfo` directory.
fn zone_name(tz: &str, read_link: impl Fn(&Path) -> Option<PathBuf>) -> Option<String> {
    let tz = Some(tz.trim_start_matches(':')).filter(|tz| !tz.is_empty()).unwrap_or(LOCAL_TIME);
    if !tz.starts_with('/') {
        return Some(tz.to_owned());
    }
    let links =
        std::iter::successors(Some(PathBuf::from(tz)), |path| Some(path.parent()?.join(read_link(path)?)));
    let named = links.take(LINKS_MAX).find_map(|path| {
        let (_, name) = path.to_str()?.rsplit_once("zoneinfo/")?;
        Some(name.strip_prefix("posix/").unwrap_or(name).to_owned())
    });
    // Another file stays as it is, to be refused by name. Without a name for the machine's own zone, callers take UTC.
    named.or_else(|| (tz != LOCAL_TIME).then(|| tz.to_owned()))
}

/// What this machine says where nobody else has: its time zone, and the Python of Spark's variables.
/// The shell itself looks at `PYSPARK_DRIVER_PYTHON`, which may be Jupyter.
pub fn surroundings(spec: &ApplicationSpec) -> Vec<Property> {
    let python = variable("PYSPARK_DRIVER_PYTHON")
        .filter(|_| spec.deploy_mode == DeployMode::Client && !spec.kind.is_interactive())
        .or_else(|| variable("PYSPARK_PYTHON"));
    let user =
        variable("HADOOP_USER_NAME").or_else(|| Some(spec.user.clone()).filter(|user| !user.is_empty()));
    let said = [
        (settings::PYTHON.about.name, python),
        (settings::TIME_ZONE.about.name, time_zone()),
        ("spark.hadoop.user.name", user),
    ];
    said.into_iter().filter_map(|(key, value)| Some(Property::of(key, &value?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tz_is_a_name_or_a_file() {
        let read_link = |path: &Path| match path.to_str()? {
            LOCAL_TIME => Some("own/zone".into()),
            "/etc/own/zone" => Some("../../usr/share/zoneinfo/Europe/Berlin".into()),
            _ => None,
        };
        for tz in [
            "Europe/Berlin",
            ":Europe/Berlin",
            ":",
            LOCAL_TIME,
            ":/etc/localtime",
            "/usr/share/zoneinfo/posix/Europe/Berlin",
        ] {
            assert_eq!(zone_name(tz, read_link).as_deref(), Some("Europe/Berlin"), "{tz}");
        }
        assert_eq!(zone_name(":/etc/localtime", |_| None), None);
        assert_eq!(zone_name(":/my/zone", read_link).as_deref(), Some("/my/zone"));
    }
}
