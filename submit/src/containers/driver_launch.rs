//! Cluster mode: the command line, the settings and the files with which a container runs the driver.
//!
//! They have the form that Spark's own `spark-submit` gives a driver's pod, so the container has one way to start.

use super::Deployment;
use super::keys::{UI_TOKEN_HASH, UiToken};
use crate::cli::{ResultFormat, Submission};
use crate::exit::Failure;
use crate::file_uris;
use crate::remote_files::{Layout, without_alias};
use crate::store_files::is_url;
use firesteel_common::settings;
use firesteel_common::{hadoop, property_line};
use firesteel_managers::kubernetes::PROPERTIES_FILE;
use std::collections::BTreeMap;
use std::path::Path;

/// Files up to this size in all travel with the request, so a usual job stages nothing. A Secret holds 1 MiB, and so does the
/// ZooKeeper node in which a ResourceManager keeps the request.
const INLINE_BYTES_MAX: u64 = 256 << 10;

/// The flags have these, or the container decides them.
const NOT_PASSED_ON: [&str; 12] = [
    "spark.archives",
    "spark.files",
    "spark.jars",
    "spark.kerberos.keytab",
    "spark.submit.pyFiles",
    "spark.yarn.dist.archives",
    "spark.yarn.dist.files",
    "spark.yarn.dist.jars",
    "spark.yarn.dist.pyFiles",
    "spark.yarn.keytab",
    "firesteel.driver.supervise",
    "firesteel.security.dir",
];

#[derive(Debug, Default)]
pub struct DriverLaunch {
    pub arguments: Vec<String>,
    /// By their paths below the directory that the arguments name.
    pub files: BTreeMap<String, Vec<u8>>,
    /// Pairs of a file of this machine and its place in the staging directory.
    pub uploads: Vec<(String, String)>,
}

impl DriverLaunch {
    /// `directory` is where the container will have [`Self::files`]. `staging` is asked only if a file is too large for that.
    pub fn new(
        submission: &mut Submission,
        directory: &str,
        staging: impl Fn(&str) -> Result<String, Failure>,
    ) -> Result<Self, Failure> {
        let mut launch = Self::default();
        if let Some(text) = submission.execute.take() {
            launch.files.insert("statements.sql".to_owned(), text.into_bytes());
            submission.words = vec![format!("local:{directory}/statements.sql").into()];
        }
        check_main_file(submission)?;

        let mut layout = Layout::default();
        let mut room = INLINE_BYTES_MAX;
        let mut places = BTreeMap::new();
        let mut failure = None;
        let mut send = |entry: &str| {
            let (source, alias) = without_alias(entry);
            if is_url(source) || source.starts_with("local:") {
                return None;
            }
            if !places.contains_key(source) {
                let place = launch.send(source, &layout.place(source), directory, &mut room, &staging);
                places.insert(source.to_owned(), place.map_err(|error| failure = Some(error)).ok()?);
            }
            Some(format!("{}{alias}", places.get(source)?))
        };

        submission.map_files(&mut send);
        // A jar that is built in, or not on this machine, gets a warning from the driver.
        let is_here = |jar: &str| file_uris::resolved(jar.as_ref(), |_| false).is_file();
        let jars = submission
            .foreign
            .jars()
            .into_iter()
            .map(|jar| is_here(&jar).then(|| send(&jar)).flatten().unwrap_or(jar));
        let jars = Vec::from_iter(jars);
        if let Some(failure) = failure {
            return Err(failure);
        }

        launch.arguments = arguments(submission, directory, &jars)?;
        Ok(launch)
    }

    /// Returns how the driver names the file.
    fn send(
        &mut self,
        source: &str,
        place: &str,
        directory: &str,
        room: &mut u64,
        staging: impl Fn(&str) -> Result<String, Failure>,
    ) -> Result<String, Failure> {
        let path = file_uris::resolved(source.as_ref(), |_| false);
        crate::application::look(&path, source, "and cannot be sent along")?;
        let unreadable = |error| Failure::usage(format!("cannot read {source}: {error}"));

        if let Some(left) = room.checked_sub(path.metadata().map_err(unreadable)?.len()) {
            *room = left;
            self.files.insert(format!("files/{place}"), std::fs::read(&path).map_err(unreadable)?);
            return Ok(format!("{directory}/files/{place}"));
        }
        let target = format!("{}/{place}", staging(source)?);
        self.uploads
            .push((std::path::absolute(path).map_err(unreadable)?.display().to_string(), target.clone()));
        Ok(target)
    }

    /// `more` are added to the submission's own settings, or take their place.
    pub fn add_settings(
        &mut self,
        deployment: &Deployment,
        ui_token: &UiToken,
        more: BTreeMap<String, String>,
    ) {
        let resolved = &deployment.settings;
        let decided = resolved.report.iter().filter(|said| said.origin != "built-in");
        let mut all = BTreeMap::from_iter(decided.map(|said| (said.key.clone(), said.value.clone())));
        all.extend(resolved.spec.conf.clone());
        all.extend(more);

        // As with Spark, the container has an identity of its own, and gets no keys from the submitter's variables.
        for said in resolved.travelling.iter().filter(|said| said.origin.starts_with("AWS_")) {
            all.remove(&said.key);
        }
        let keytab_is_there = all.get("spark.kerberos.keytab").is_some_and(|path| path.starts_with("local:"));
        all.retain(|key, _| {
            !NOT_PASSED_ON.contains(&key.as_str()) || (keytab_is_there && key == "spark.kerberos.keytab")
        });
        if all.contains_key(hadoop::keytab::KEYTAB) {
            // Tokens would come first, and end after a week.
            all.remove(hadoop::DELEGATION_TOKENS);
        }

        all.insert(settings::MASTER.about.name.to_owned(), deployment.master.clone());
        all.insert(settings::NAME.about.name.to_owned(), resolved.spec.name.clone());
        all.insert(UI_TOKEN_HASH.to_owned(), ui_token.hash.clone());

        let lines = all.iter().map(|(key, value)| property_line(key, value) + "\n");
        self.files.insert(PROPERTIES_FILE.to_owned(), lines.collect::<String>().into_bytes());
    }
}

/// A file loses its permissions on the way, so a program has to be in the image.
fn check_main_file(submission: &Submission) -> Result<(), Failure> {
    let Some(main) = submission.words.first().map(Path::new) else {
        return Err(Failure::usage("no script is given").hint("spark-submit [OPTIONS] SCRIPT.py"));
    };
    let is_script = main
        .extension()
        .is_some_and(|own| ["py", "jar", "sql"].iter().any(|known| own.eq_ignore_ascii_case(known)));
    if is_script || file_uris::on_worker(main).is_some() {
        return Ok(());
    }
    Err(Failure::usage(format!("{} is no script (.py, .sql) and no jar", main.display()))
        .hint("another program runs in client mode, or as local:///PATH where the containers have it"))
}

fn arguments(submission: &Submission, directory: &str, jars: &[String]) -> Result<Vec<String>, Failure> {
    let paths = |paths: &[std::path::PathBuf]| {
        Vec::from_iter(paths.iter().map(|path| path.display().to_string())).join(",")
    };
    let output = submission.output.map(|format| match format {
        ResultFormat::Table => "table",
        ResultFormat::Csv => "csv",
        ResultFormat::Json => "json",
    });
    let flags = [
        ("--properties-file", format!("{directory}/{PROPERTIES_FILE}")),
        ("--class", submission.foreign.class.clone().unwrap_or_default()),
        ("--files", paths(&submission.files)),
        ("--py-files", paths(&submission.py_files)),
        ("--archives", submission.archives.join(",")),
        ("--jars", jars.join(",")),
        ("--timeout", submission.timeout.map_or(String::new(), |time| format!("{}ms", time.as_millis()))),
        ("--output", output.unwrap_or_default().to_owned()),
    ];

    let flags = flags.into_iter().filter(|(_, value)| !value.is_empty());
    let mut arguments = Vec::from_iter(flags.flat_map(|(flag, value)| [flag.to_owned(), value]));
    for word in &submission.words {
        arguments.push(crate::application::utf8(word)?);
    }
    Ok(arguments)
}

/// What Spark's `spark-submit` passes on from its own environment.
pub fn variables(deployment: &Deployment) -> Vec<(String, String)> {
    let pythons = ["PYSPARK_PYTHON", "PYSPARK_DRIVER_PYTHON"].into_iter();
    let pythons = pythons.filter_map(|name| Some((name.to_owned(), std::env::var(name).ok()?)));
    pythons.chain([("SPARK_USER".to_owned(), deployment.user().to_owned())]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn launch(line: &str) -> Result<DriverLaunch, Failure> {
        let mut submission = crate::cli::parse(line.split(' ').map(Into::into)).unwrap().submission;
        DriverLaunch::new(&mut submission, "/conf", |_| Ok("hdfs://n/staged".to_owned()))
    }

    #[test]
    fn small_files_travel_with_the_request_and_large_ones_are_staged() {
        let directory = tempfile::tempdir().unwrap();
        let here = directory.path().display();
        std::fs::write(directory.path().join("job.py"), "print(1)").unwrap();
        std::fs::write(directory.path().join("env.tar"), vec![0; 1 << 20]).unwrap();

        let line = format!(
            "submit --archives {here}/env.tar#env --py-files local:///a.zip,s3a://b/c.py {here}/job.py -x"
        );
        let launch = launch(&line).unwrap();

        assert_eq!(
            launch.arguments.join(" "),
            "--properties-file /conf/spark.properties --py-files local:///a.zip,s3a://b/c.py \
             --archives hdfs://n/staged/env.tar#env /conf/files/job.py -x"
        );
        assert_eq!(Vec::from_iter(launch.files.keys()), ["files/job.py"]);
        assert_eq!(launch.uploads, [(format!("{here}/env.tar"), "hdfs://n/staged/env.tar".to_owned())]);
    }

    #[test]
    fn a_missing_file_is_refused_before_anything_is_submitted() {
        assert_eq!(launch("submit /no/job.py").unwrap_err().message, "/no/job.py does not exist");
    }
}
