//! One list of the formats, codecs, functions and rules that an application's processes know.

use crate::SourceError;
use crate::codec::SourcesCodec;
use crate::format::TableFormat;
use datafusion::catalog::Session;
use datafusion::execution::SessionStateBuilder;
use datafusion::prelude::SessionConfig;
use datafusion_distributed::DistributedExt;
use datafusion_proto::physical_plan::PhysicalExtensionCodec;
use std::sync::Arc;

/// Adds something to a session that is being built.
pub type Extension = fn(SessionStateBuilder) -> SessionStateBuilder;

/// Who runs the plans that a session makes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlanTarget {
    ThisProcess,
    Executors,
}

/// Gives a session all its analyzer and optimizer rules.
pub type Rules = fn(SessionStateBuilder, PlanTarget) -> SessionStateBuilder;

/// Drivers and executors build their sessions from the same registry. They have to: DataFusion finds a codec by its position in the list.
#[derive(Default)]
pub struct Registry {
    formats: Vec<Arc<dyn TableFormat>>,
    codecs: Vec<Arc<dyn PhysicalExtensionCodec>>,
    functions: Vec<Extension>,
    task_functions: Vec<Extension>,
    planning: Vec<Extension>,
    rules: Option<Rules>,
}

impl Registry {
    pub fn add_format(&mut self, format: impl TableFormat + 'static) {
        self.formats.push(Arc::new(format));
    }

    pub fn add_codec(&mut self, codec: impl PhysicalExtensionCodec + 'static) {
        self.codecs.push(Arc::new(codec));
    }

    /// Functions that both planning and tasks look up.
    pub fn add_functions(&mut self, functions: Extension) {
        self.functions.push(functions);
    }

    /// Functions that a front end puts into plans itself. They travel by name, so only tasks look them up.
    pub fn add_task_functions(&mut self, functions: Extension) {
        self.task_functions.push(functions);
    }

    /// What only planning needs: handlers and extensions of the configuration.
    pub fn add_planning(&mut self, extension: Extension) {
        self.planning.push(extension);
    }

    pub fn set_rules(&mut self, rules: Rules) {
        self.rules = Some(rules);
    }

    /// For a session that plans queries.
    pub fn for_planning(
        self: &Arc<Self>,
        builder: SessionStateBuilder,
        target: PlanTarget,
    ) -> SessionStateBuilder {
        let builder = self.planning.iter().fold(self.install(builder), |builder, add| add(builder));
        match self.rules {
            Some(with_rules) => with_rules(builder, target),
            None => builder,
        }
    }

    /// For the session of a task.
    pub fn for_tasks(self: &Arc<Self>, builder: SessionStateBuilder) -> SessionStateBuilder {
        self.task_functions.iter().fold(self.install(builder), |builder, add| add(builder))
    }

    fn install(self: &Arc<Self>, mut builder: SessionStateBuilder) -> SessionStateBuilder {
        builder.config().get_or_insert_default().set_extension(Arc::clone(self));
        builder.set_distributed_user_codec(SourcesCodec);
        for codec in &self.codecs {
            builder.set_distributed_user_codec_arc(Arc::clone(codec));
        }
        self.functions.iter().fold(builder, |builder, add| add(builder))
    }

    /// The registry that a session was built from; an empty one if there was none.
    pub fn of(session: &dyn Session) -> Arc<Self> {
        Self::in_config(session.config())
    }

    pub fn in_config(config: &SessionConfig) -> Arc<Self> {
        config.get_extension().unwrap_or_default()
    }

    /// Letter case does not matter.
    pub fn format(&self, name: &str) -> Result<Arc<dyn TableFormat>, SourceError> {
        let found = self.formats.iter().find(|format| format.name().eq_ignore_ascii_case(name));
        found.cloned().ok_or_else(|| {
            let known = Vec::from_iter(self.formats.iter().map(|format| format.name())).join(", ");
            SourceError::new("42K02", format!("the format {name} is not supported; use one of {known}"))
        })
    }
}
