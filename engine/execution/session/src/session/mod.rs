//! A session: the tables, views, settings and cached tables of one user, and queries over them.
//!
//! Scripts, programs and consoles are ways to one. Several share the executors of an application, each with its own catalog.

pub mod backend;
pub mod rows;

pub use firesteel_runtime::session::*;

use crate::catalog::{bind, confirm_insert, names};
use crate::error::RunError;
use crate::session::backend::{Backend, Plans};
use crate::session::rows::{Output, Outputs, outputs};
use crate::sql::cache::{CachedTables, Reading};
use crate::sql::paths;
use crate::sql::statement::logical_plan;
use crate::sql::statement::wildcards::selects_all_columns;
use datafusion::error::DataFusionError;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use datafusion::sql::parser::Statement;
use firesteel_runtime::files::SelectsAllColumns;
use futures::stream::BoxStream;
use std::path::PathBuf;
use std::sync::Arc;

/// Cloning shares it.
pub struct Session<B> {
    pub backend: Arc<B>,
    pub ctx: SessionContext,
    pub cached: Arc<CachedTables>,
    /// What relative paths in statements start from.
    pub directory: Option<PathBuf>,
}

impl<B> Clone for Session<B> {
    fn clone(&self) -> Self {
        let Self { backend, ctx, cached, directory } = self;
        let (backend, cached) = (Arc::clone(backend), Arc::clone(cached));
        Self { backend, ctx: ctx.clone(), cached, directory: directory.clone() }
    }
}

impl<B: Backend> Session<B> {
    pub fn new(backend: Arc<B>, ctx: SessionContext, directory: Option<PathBuf>) -> Self {
        Self { backend, ctx, cached: Arc::default(), directory }
    }

    /// The same session with an option that is set for one statement.
    pub fn with_option(&self, key: &str, value: &str) -> Result<Self, DataFusionError> {
        let mut state = self.ctx.state();
        state.config_mut().options_mut().set(key, value)?;
        Ok(Self { ctx: SessionContext::new_with_state(state), ..self.clone() })
    }

    /// The same tables, for a statement whose relative paths start elsewhere.
    pub fn in_directory(&self, directory: Option<PathBuf>) -> Self {
        let mut state = self.ctx.state();
        let mut settings = settings_of(&state);
        Arc::make_mut(&mut settings).working_directory.clone_from(&directory);
        state.config_mut().set_extension(settings);
        Self { ctx: SessionContext::new_with_state(state), directory, ..self.clone() }
    }

    /// The same session for a query that one task runs, so that its rows come in the same order each time.
    pub fn in_order(&self) -> Self {
        let mut state = self.ctx.state();
        state.config_mut().set_extension(Arc::new(firesteel_operators::InOrder));
        Self { ctx: SessionContext::new_with_state(state), ..self.clone() }
    }

    /// DataFusion remembers listings of directories for good: files that came since the last statement would be missing.
    pub fn look_again(&self) {
        if let Some(listings) = self.ctx.runtime_env().cache_manager.get_list_files_cache() {
            listings.clear();
        }
    }

    /// The tables and views that need no schema before their names.
    pub fn table_names(&self) -> Vec<String> {
        self.ctx
            .state_ref()
            .read()
            .schema_for_ref("any")
            .map(|schema| schema.table_names())
            .unwrap_or_default()
    }

    /// The same and the warehouse's, with their columns.
    pub async fn tables(&self) -> firesteel_common::shell::Tables {
        let mut tables = firesteel_common::shell::Tables::default();
        for (name, schema) in names::schemas(&self.ctx.state()).await {
            tables.insert(name, schema.fields().iter().map(|field| field.name().clone()).collect());
        }
        for name in self.table_names() {
            if let Ok(table) =
                self.ctx.table_provider(datafusion::common::TableReference::bare(name.as_str())).await
            {
                tables
                    .insert(name, table.schema().fields().iter().map(|field| field.name().clone()).collect());
            }
        }
        tables
    }

    /// The plan of a statement, whose paths, names and operators mean what they do in a script.
    pub async fn plan(&self, mut statement: Statement) -> Result<LogicalPlan, RunError> {
        self.look_again();
        paths::make_absolute(&mut statement, self.directory.as_deref())?;
        let selects_all = Arc::new(SelectsAllColumns(selects_all_columns(&statement)));
        self.ctx.state_ref().write().config_mut().set_extension(selects_all);
        Ok(logical_plan(&self.ctx.state(), statement).await?)
    }

    /// What the query gives, as job number `job`. It runs while it is read; dropped, it is cancelled.
    pub fn query<'a>(&'a self, query: &'a LogicalPlan, job: u32) -> BoxStream<'a, Result<Output, RunError>> {
        outputs(move |outputs| async move { self.run(query, job, &outputs).await })
    }

    /// Again when it has failed because a cached table got lost.
    pub(crate) async fn run(&self, query: &LogicalPlan, job: u32, outputs: &Outputs) -> Result<(), RunError> {
        self.look_again();
        let query = &*bind(&self.ctx.state(), query).await?;
        let mut reading = Reading::of(query)?;
        let outcome = loop {
            reading.begin(&*self.backend, &self.ctx, job).await?;
            match self.backend.query(&self.ctx, query, job, outputs).await {
                Err(error) if !outputs.have_begun() && reading.may_pass(&error).await => {}
                outcome => break outcome,
            }
        };
        // Also after an error: a part of what it wrote may be there.
        self.cached.written(&self.ctx, query);
        outcome?;
        Ok(confirm_insert(query).await?)
    }

    /// The plans as they would run.
    pub async fn explain(&self, query: &LogicalPlan) -> Result<Plans, RunError> {
        self.backend.explain(&self.ctx, &*bind(&self.ctx.state(), query).await?).await
    }

    /// Runs the query for what its operators measure: see [`Backend::analyze`].
    pub async fn analyze(
        &self,
        query: &LogicalPlan,
        job: u32,
        by_task: bool,
    ) -> Result<Option<String>, RunError> {
        self.look_again();
        let query = &*bind(&self.ctx.state(), query).await?;
        let mut reading = Reading::of(query)?;
        let outcome = loop {
            reading.begin(&*self.backend, &self.ctx, job).await?;
            match self.backend.analyze(&self.ctx, query, job, by_task).await {
                Err(error) if reading.may_pass(&error).await => {}
                outcome => break outcome,
            }
        };
        self.cached.written(&self.ctx, query);
        outcome
    }
}
