//! `firesteel-engine local`: a script on plain DataFusion, which is the reference for executors.

use super::executors::{cached, changed_options, is_of_engine, plan_for_spark};
use crate::driver::local::LocalSession;
use crate::driver::output::ResultWriter;
use crate::registry::{CONNECTORS, registry};
use datafusion::common::not_impl_err;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::SendableRecordBatchStream;
use datafusion::prelude::SessionContext;
use firesteel_common::OutputFormat;
use firesteel_common::settings::WORKING_DIRECTORY;
use firesteel_operators::UpdateOwner;
use firesteel_runtime::notices;
use firesteel_runtime::settings::Settings;
use firesteel_sources::file_counts::CommittedFiles;
use firesteel_spark_python::{Environment, Language};
use firesteel_spark_session::client::JobProgress;
use firesteel_spark_session::{
    Artifact, Cache, Engine, EngineSession, Explained, InDriver, Query, ScriptSession, StreamStatus,
};
use firesteel_spark_streaming::with_metrics;
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

type Conf = BTreeMap<String, String>;

/// Returns how long each statement took.
pub async fn run(
    script: &Path,
    text: &str,
    mut conf: Conf,
    cores: usize,
    output: OutputFormat,
) -> Result<Vec<Duration>, Box<dyn Error>> {
    let name = script.display().to_string();
    let directory = std::env::current_dir()?.display().to_string();
    conf.entry(WORKING_DIRECTORY.about.name.to_owned()).or_insert(directory);

    let session = session(conf, cores);
    let writer = ResultWriter::new(io::BufWriter::new(io::stdout()), output);
    let ran = super::sql::run_script(&session, text, writer).await;
    let ran = ran.and_then(|durations| session.check_committed().map(|()| durations));
    Ok(ran.map_err(|fault| super::sql::error(&name, &fault))?)
}

/// A session whose statements run in this process, without an executor.
pub fn session(mut conf: Conf, cores: usize) -> ScriptSession {
    conf.extend(super::settings_for_formats(&conf));
    ScriptSession::new(Arc::new(OneProcess { cores }), conf, CONNECTORS)
}

struct OneProcess {
    cores: usize,
}

impl OneProcess {
    fn begin(&self, conf: &Conf) -> Result<LocalSession> {
        let mut conf = conf.clone();
        conf.retain(|key, _| {
            key.starts_with("spark.") || is_of_engine(key) || key == WORKING_DIRECTORY.about.name
        });
        let settings =
            Settings::parse(&conf).map_err(|error| DataFusionError::Configuration(error.to_string()))?;
        let session = LocalSession::new(&settings, self.cores, &std::env::temp_dir(), &registry(&conf))?;
        plan_for_spark(session.context().state_ref().write().config_mut());
        Ok(session)
    }
}

impl Engine for OneProcess {
    fn session<'a>(&'a self, conf: &'a Conf) -> BoxFuture<'a, Result<Arc<dyn EngineSession>>> {
        let begin =
            |session| OneProcessSession { session, begun_with: Arc::new(conf.clone()), options: Vec::new() };
        Box::pin(std::future::ready(self.begin(conf).map(|session| Arc::new(begin(session)) as _)))
    }

    fn in_driver(&self, conf: &Conf) -> Result<InDriver> {
        let context = self.begin(conf)?.context().clone();
        let told = context.clone();
        Ok(InDriver { context, notify: Box::new(move |notice| notices::say(&told.state(), &notice)) })
    }
}

#[derive(Clone)]
struct OneProcessSession {
    session: LocalSession,
    begun_with: Arc<Conf>,
    /// The options that `SET` has changed since the session began.
    options: Vec<(String, String)>,
}

impl OneProcessSession {
    fn with_options(&self) -> Result<LocalSession> {
        self.options
            .iter()
            .try_fold(self.session.clone(), |session, (key, value)| session.with_option(key, value))
    }
}

impl EngineSession for OneProcessSession {
    fn for_operation(self: Arc<Self>, _properties: &str) -> Arc<dyn EngineSession> {
        self
    }

    fn with_settings(self: Arc<Self>, conf: &Conf) -> Arc<dyn EngineSession> {
        Arc::new(Self { options: changed_options(&self.begun_with, conf), ..Self::clone(&self) })
    }

    fn context(&self) -> &SessionContext {
        self.session.context()
    }

    fn notify(&self, notice: String) {
        notices::say(&self.context().state(), &notice);
    }

    fn stream_changed(&self, _status: &StreamStatus) {}

    fn result_max(&self) -> Option<u64> {
        None
    }

    fn run(
        &self,
        query: Query,
        _label: &str,
        _line: &str,
    ) -> BoxFuture<'static, Result<SendableRecordBatchStream>> {
        let session = self.with_options();
        Box::pin(async move { session?.query(with_metrics(query.plan)?).await })
    }

    fn begin_loop(&self) -> bool {
        false
    }

    fn iteration_ended(&self, _done: usize, _total: usize, _loss: Option<f64>) {}

    fn end_loop(&self, _error: Option<&str>) {}

    fn committed(&self, _files: CommittedFiles<'_>, _label: &str, _source_line: &str) {}

    fn environment(&self, _artifacts: &[Artifact], _language: Language) -> Result<Environment> {
        not_impl_err!("functions in Python or in a jar need executors; submit --master local has one")
    }

    fn accumulator_updates(&self, _owner: UpdateOwner) -> BoxFuture<'_, Vec<Vec<u8>>> {
        Box::pin(async { Vec::new() })
    }

    fn progress(&self, _label: &str) -> JobProgress {
        JobProgress::default()
    }

    fn explain(&self, query: Query) -> BoxFuture<'_, Result<Explained>> {
        Box::pin(async move {
            let plans = self.with_options()?.explain(&query.plan).await?;
            Ok(Explained { logical: plans.logical, physical: plans.physical })
        })
    }

    fn cache(&self, name: &str, query: Query) -> Result<Arc<dyn Cache>> {
        cached(name, with_metrics(query.plan)?, self.context())
    }
}
