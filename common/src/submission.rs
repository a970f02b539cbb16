//! From settings and what they belong to to a specification: the one way for everybody who takes submissions.

use crate::dialect::{OldDialect, SPARK};
use crate::settings::{self, InvalidSetting, Property, Reader, Setting, check};
use crate::{
    ApplicationKind, ApplicationSpec, DeployMode, ExecutorCount, InvalidSpec, OutputFormat, Resources,
    store_sources,
};
use std::collections::BTreeMap;

/// What somebody wants to run, and all that was said about how.
#[derive(Debug, Clone, Default)]
pub struct Submission {
    pub kind: ApplicationKind,
    /// The script's or program's path, as it was given. Its file name is the default of the application's.
    pub resource: String,
    pub user: String,
    pub output: OutputFormat,
    /// Settings by where they come from, the strongest first. Within one of these the last of a name counts.
    pub layers: Vec<Vec<Property>>,
}

/// What comes of it.
#[derive(Debug)]
pub struct Resolved {
    /// Nothing is uploaded yet, so it names no artifact.
    pub spec: ApplicationSpec,
    /// What is for `submit` itself, if it was said.
    pub master: Option<String>,
    pub security_dir: Option<String>,
    /// Settings of Spark that mean nothing here. They are no error: a file that is shared with Spark shall do.
    pub ignored: Vec<String>,
    /// Each setting that says what is submitted, with the value that counts.
    pub decided: Vec<Property>,
    /// Each that goes along with the application.
    pub travelling: Vec<Property>,
}

/// Why nothing can be submitted so.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSubmission {
    #[error(transparent)]
    Setting(#[from] InvalidSetting),
    #[error(
        "{0} and {1} contradict each other\nhint: give the number of executors or their cores in total, not both"
    )]
    Executors(String, String),
    #[error("--at and --after need --deploy-mode cluster: a driver beside submit starts at once")]
    DeferredClient,
    #[error(
        "firesteel.engine=spark is for PySpark scripts, jars and their shells\n\
         hint: a script runs SQL with spark.sql(…)"
    )]
    NotForSpark,
    #[error(transparent)]
    Dialect(#[from] OldDialect),
    #[error(transparent)]
    Spec(#[from] InvalidSpec),
}

impl Submission {
    pub fn resolve(self) -> Result<Resolved, InvalidSubmission> {
        let (mut layers, mut travelling) = sorted(&self.layers);
        if travelling
            .get(settings::DIALECT.about.name)
            .is_some_and(|said| said.value.eq_ignore_ascii_case("firesteel"))
        {
            return Err(OldDialect.into());
        }
        if self.kind == ApplicationKind::Sql {
            let record = Property {
                origin: "built-in".to_owned(),
                ..Property::of(settings::DIALECT.about.name, SPARK)
            };
            travelling.entry(record.key.clone()).or_insert(record);
        }
        for property in travelling.values().filter(|property| !property.key.starts_with("spark.")) {
            check(property, self.kind.may_have_own_settings())?;
        }
        let kind = &self.kind;
        let file_name = self.resource.rsplit('/').next().unwrap_or_default();
        let master = layers.given(&settings::MASTER)?;
        let security_dir = layers.given(&settings::SECURITY_DIR)?;
        let deploy_mode = layers.decide(&settings::DEPLOY_MODE)?;
        let name = layers.or(&settings::NAME, file_name)?;
        let driver_memory = layers.or(
            &settings::DRIVER_MEMORY,
            if kind.uses_spark_connect() { "1g" } else { settings::DRIVER_MEMORY.about.default },
        )?;
        let driver_cores = layers.or(&settings::DRIVER_CORES, &kind.driver_cores().to_string())?;
        let executor_memory = layers.decide(&settings::EXECUTOR_MEMORY)?;
        let executor_cores = layers.decide(&settings::EXECUTOR_CORES)?;
        let executors = executors(&mut layers, kind.executors())?;
        let asked =
            layers.find(&settings::SUPERVISE).is_some_and(|p| p.origin == settings::SUPERVISE.about.flag);
        let mut ignored = Vec::new();
        let mut supervise = layers.decide(&settings::SUPERVISE)?;
        if supervise && deploy_mode == DeployMode::Client && !asked {
            // As in Spark, where it is one of the settings that mean something in cluster mode only.
            supervise = false;
            ignored.push("driver.supervise (client mode)".to_owned());
        }
        let mut spec = ApplicationSpec {
            name,
            user: self.user,
            deploy_mode,
            kind: self.kind,
            resource: self.resource,
            artifact: String::new(),
            conf: travelling.iter().map(|(key, property)| (key.clone(), property.value.clone())).collect(),
            output: self.output,
            driver: Resources::new(driver_cores, driver_memory.mib()),
            executor: Resources::new(executor_cores, executor_memory.mib()),
            executors,
            supervise,
            queue: layers.given(&settings::QUEUE)?.unwrap_or_default(),
        };
        if spec.runs_on_spark() {
            if !spec.kind.uses_spark_connect() || spec.is_session() {
                return Err(InvalidSubmission::NotForSpark);
            }
            // Spark reads what our engine has under other names.
            let of_spark = self.layers.iter().rev().flatten().filter(|said| is_renamed(&said.key));
            spec.conf.extend(of_spark.map(|said| (said.key.clone(), said.value.clone())));
            spec.add_jvm_overhead()?;
        }
        spec.settle_executors(
            layers.find(&settings::EXECUTORS).or(layers.find(&settings::TOTAL_CORES)).is_some(),
        )?;
        if deploy_mode == DeployMode::Client && spec.is_deferred() {
            return Err(InvalidSubmission::DeferredClient);
        }
        spec.validate()?;
        let travelling = travelling.into_values().collect();
        Ok(Resolved { spec, master, security_dir, ignored, decided: layers.decided, travelling })
    }
}

fn is_renamed(key: &str) -> bool {
    key.starts_with("spark.") && crate::pyspark::our_name(key).is_some()
}

/// What says what is submitted, by layer, and what goes along. All of Spark's settings do: a session reads some, and
/// the script may ask for any.
fn sorted(layers: &[Vec<Property>]) -> (Layers, BTreeMap<String, Property>) {
    let (mut sorted, mut travelling) = (Layers::default(), BTreeMap::new());
    // The weakest first: what comes later replaces it.
    for layer in layers.iter().rev() {
        let mut deciding = BTreeMap::new();
        for property in layer {
            let key = property.key.as_str();
            match settings::find(key).map(|setting| setting.about()) {
                Some(about) if about.reader == Reader::Submission => {
                    deciding.insert(about.name, property.clone());
                }
                // Files may hold the settings of several programs.
                _ if settings::daemon(key).is_some() => {}
                _ if let Some(ours) = settings::from_spark(key) => {
                    // The script may ask for it by Spark's name.
                    travelling.insert(key.to_owned(), property.clone());
                    travelling.insert(ours.clone(), Property { key: ours, ..property.clone() });
                }
                _ if crate::pyspark::our_name(key).is_some() => {
                    if crate::hadoop::is_for_hdfs(crate::hadoop::bare_name(key)) {
                        travelling.insert(key.to_owned(), property.clone());
                    }
                    for (key, value) in crate::pyspark::translated(key, &property.value) {
                        travelling
                            .insert(key.clone(), Property { key, value, origin: property.origin.clone() });
                    }
                }
                _ => {
                    if let Some(overruled) = store_sources::overruled_by(key) {
                        travelling.remove(&overruled);
                    }
                    travelling.insert(key.to_owned(), property.clone());
                }
            }
        }
        sorted.layers.insert(0, deciding);
    }
    (sorted, travelling)
}

/// Settings that say what is submitted, the strongest layer first, by their own names.
#[derive(Default)]
struct Layers {
    layers: Vec<BTreeMap<&'static str, Property>>,
    decided: Vec<Property>,
}

impl Layers {
    fn find<T>(&self, setting: &Setting<T>) -> Option<&Property> {
        self.layers.iter().find_map(|layer| layer.get(setting.about.name))
    }

    fn given<T>(&mut self, setting: &Setting<T>) -> Result<Option<T>, InvalidSetting> {
        self.find(setting).cloned().map(|found| self.accept(setting, found)).transpose()
    }

    fn decide<T>(&mut self, setting: &Setting<T>) -> Result<T, InvalidSetting> {
        self.or(setting, setting.about.default)
    }

    /// As [`Self::decide`], where the default depends on what is submitted.
    fn or<T>(&mut self, setting: &Setting<T>, default: &str) -> Result<T, InvalidSetting> {
        let built_in =
            || Property { key: String::new(), value: default.to_owned(), origin: "built-in".to_owned() };
        let found = self.find(setting).cloned().unwrap_or_else(built_in);
        self.accept(setting, found)
    }

    fn accept<T>(&mut self, setting: &Setting<T>, found: Property) -> Result<T, InvalidSetting> {
        let value = setting.value(&found)?;
        self.decided.push(Property { key: setting.about.name.to_owned(), ..found });
        Ok(value)
    }
}

/// The two ways to say how many exclude each other, so the strongest layer that uses one of them decides.
fn executors(layers: &mut Layers, default: u32) -> Result<ExecutorCount, InvalidSubmission> {
    let (count, total) = (&settings::EXECUTORS, &settings::TOTAL_CORES);
    let said =
        |layer: &BTreeMap<_, _>| (layer.get(count.about.name).cloned(), layer.get(total.about.name).cloned());
    let said = layers.layers.iter().map(said).find(|said| *said != (None, None)).unwrap_or_default();
    match said {
        (Some(count), Some(total)) => Err(InvalidSubmission::Executors(count.origin, total.origin)),
        (None, Some(found)) => Ok(ExecutorCount::TotalCores(layers.accept(total, found)?)),
        (Some(_), None) | (None, None) => Ok(ExecutorCount::Exactly(layers.or(count, &default.to_string())?)),
    }
}
