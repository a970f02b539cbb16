//! Decides once what is launched, and where. Pure: the files of settings and the script have been read before.

use crate::application::Application;
use crate::cli::{Common, DefaultMaster, DeployModeArg, Submission};
use crate::exit::Failure;
use crate::settings::{self, Machine, Settings, Sources};
use firesteel_common::{ApplicationKind, Program, PySpark};

pub struct Launch {
    pub settings: Settings,
    /// The same with the `AWS_*` variables, for a script that needs them only if its warehouse is in S3.
    pub for_s3_warehouse: Option<Settings>,
    /// The master's name, in local mode.
    pub local: Option<String>,
}

/// All that a launch follows from.
#[derive(Clone, Copy)]
pub struct LaunchInputs<'a> {
    pub common: &'a Common,
    pub flags: &'a Submission,
    pub sources: &'a Sources,
    pub application: &'a Application,
    /// Whether the application's texts show that it may use S3.
    pub may_use_s3: bool,
    pub machine: fn() -> Machine,
}

impl Launch {
    pub fn resolve(inputs: LaunchInputs<'_>) -> Result<Self, Failure> {
        let mut settings = settings_of(inputs)?;
        let local = settings.make_local(inputs.machine)?;
        if local.is_some() || inputs.may_use_s3 || inputs.sources.aws.is_empty() {
            return Ok(Self { settings, for_s3_warehouse: None, local });
        }

        // Masters and workers are given no keys that nobody needs there.
        let sources = &Sources { aws: Vec::new(), ..inputs.sources.clone() };
        let for_s3_warehouse = inputs.application.kind().needs_executors().then_some(settings);
        Ok(Self { settings: settings_of(LaunchInputs { sources, ..inputs })?, for_s3_warehouse, local })
    }

    /// The settings, with and without the `AWS_*` variables.
    pub fn variants(&mut self) -> impl Iterator<Item = &mut Settings> {
        self.for_s3_warehouse.iter_mut().chain([&mut self.settings])
    }
}

fn settings_of(
    LaunchInputs { common, flags, sources, application, .. }: LaunchInputs<'_>,
) -> Result<Settings, Failure> {
    let flags = &with_deploy_mode(flags);
    let mut settings = settings::resolve(common, flags, sources, application.kind(), &application.resource)?;

    let is_shadow_run = flags.shadow.directory.is_some();
    if application.kind().uses_spark_connect()
        || flags.defaults.master != DefaultMaster::None
        || is_shadow_run
    {
        settings.default_to_local();
    }
    settings.follow_cluster_mode(flags, sources)?;
    settings.check_combinations(flags, application)?;
    Ok(settings)
}

/// A shell and `--always` have one mode each, whatever the files of settings say.
fn with_deploy_mode(flags: &Submission) -> Submission {
    let only_mode = match flags.is_attended() {
        true => Some(DeployModeArg::Client),
        false => flags.always.then_some(DeployModeArg::Cluster),
    };
    Submission { deploy_mode: flags.deploy_mode.or(only_mode), ..flags.clone() }
}

/// The settings before the script is read, as a PySpark script would have them. They say where its files are.
pub fn preliminary_settings(
    common: &Common,
    flags: &Submission,
    sources: &Sources,
) -> Result<Settings, Failure> {
    let pyspark = Some(PySpark::default());
    let script = Program { name: "script".to_owned(), arguments: Vec::new(), files: Vec::new(), pyspark };
    let main = flags.words.first().map_or("sql".into(), |word| word.to_string_lossy());
    let resource = main.split('?').next().unwrap_or_default();
    settings::resolve(common, &with_deploy_mode(flags), sources, ApplicationKind::Program(script), resource)
}

#[cfg(test)]
mod tests;
