//! The driver's side of a write, as a `Committer`.

use super::load::{Chunks, Direct, Load, Loader};
use super::publish::{Published, publish};
use super::stage::StageName;
use super::{JdbcWrite, Staged};
use crate::error::Result;
use crate::{Dialect, column};
use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_sources::codec::from_json;
use firesteel_sources::write::{CommitMessage, CommitProtocol, Committer, WritePlan, WriteRun};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

#[derive(Debug, Default)]
pub struct JdbcCommitter {
    /// The write whose rows the job loads, if it stages any.
    write: Option<Arc<JdbcWrite>>,
    /// Within a transaction, the rows wait for its `COMMIT`.
    defers: bool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// By their runs' ids.
    loading: BTreeMap<String, Staged>,
    loaded: Vec<Staged>,
    outcome: Option<Result<Published>>,
}

impl JdbcCommitter {
    /// The job of one write.
    pub fn of_write(write: JdbcWrite, defers: bool) -> Result<(WritePlan, Arc<Self>)> {
        let dialect = write.endpoint.dialect;
        let load = Load {
            endpoint: write.endpoint.clone(),
            table: write.table.clone(),
            columns: dialect.quote_all(write.fields.iter().map(|field| &field.name)),
            resumable_key: write.resumable_key()?,
            connections_max: write.connections_max,
            direct: (write.is_direct(write.method) && !defers).then(|| write.direct()).transpose()?,
        };
        let schema = column::schema(write.fields.iter().map(|field| (field.name.as_str(), &field.data_type)));
        let write = load.direct.is_none().then(|| Arc::new(write));
        Ok(Self { write, defers, ..Self::default() }.plan(schema, Loader::Rows(Box::new(load))))
    }

    /// A job that writes none of its rows, which have this schema, and publishes what earlier jobs have staged.
    pub fn of_transaction(staged: Vec<Staged>, schema: SchemaRef) -> (WritePlan, Arc<Self>) {
        Self { state: Mutex::new(State { loaded: staged, ..State::default() }), ..Self::default() }
            .plan(schema, Loader::Nothing)
    }

    fn plan(self, schema: SchemaRef, loader: Loader) -> (WritePlan, Arc<Self>) {
        let committer = Arc::new(self);
        let commit = CommitProtocol::Committer(Arc::clone(&committer) as _);
        (WritePlan { schema, writer: Arc::new(loader), commit, arrangement: Default::default() }, committer)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// After a job that defers its commit.
    pub fn take_staged(&self) -> Vec<Staged> {
        std::mem::take(&mut self.state().loaded)
    }

    /// Of the commit, or the error of the beginning. It has the SQLSTATE, which the job's own error lacks.
    pub fn take_outcome(&self) -> Option<Result<Published>> {
        self.state().outcome.take()
    }
}

#[async_trait]
impl Committer for JdbcCommitter {
    async fn begin(&self, run: &WriteRun, _: &RuntimeEnv) -> datafusion::error::Result<()> {
        let Some(write) = &self.write else { return Ok(()) };
        let name = StageName::new(
            write.endpoint.dialect,
            &write.table,
            write.resumable_key()?.as_ref().unwrap_or(&run.id),
        );
        let staged = Staged::create(Arc::clone(write), name).await;
        self.state().outcome = staged.as_ref().err().cloned().map(Err);
        self.state().loading.insert(run.id.clone(), staged?);
        Ok(())
    }

    async fn commit(
        &self,
        run: &WriteRun,
        messages: &[CommitMessage],
        _: &RuntimeEnv,
    ) -> datafusion::error::Result<()> {
        let own = self.state().loading.remove(&run.id);
        if let Some(mut staged) = own {
            for message in messages {
                staged.chunks.extend(from_json::<Chunks>(&message.payload)?);
            }
            self.state().loaded.push(staged);
        }
        if self.defers {
            return Ok(());
        }
        let outcome = publish(self.take_staged(), &run.progress).await;
        self.state().outcome = Some(outcome.clone());
        Ok(outcome.map(drop)?)
    }

    async fn abort(&self, run: &WriteRun, _: &RuntimeEnv) {
        let staged = self.state().loading.remove(&run.id);
        if let Some(staged) = staged {
            staged.abandon().await;
        }
    }
}

impl JdbcWrite {
    fn direct(&self) -> Result<Direct> {
        let dialect = self.endpoint.dialect;
        let Some(info) = self.target.as_ref().filter(|_| dialect == Dialect::Postgres) else {
            return Ok(Direct { before: Vec::new(), table: self.table.sql(dialect), after: Vec::new() });
        };
        // A binary COPY converts nothing.
        let table = "pg_temp.firesteel_rows".to_owned();
        let before = vec![format!("CREATE TEMP TABLE {table} ({}) ON COMMIT DROP", self.staged_columns()?)];
        let after = vec![self.insert(&self.table, info, &self.converted(&table, info, true)?, "")?];
        Ok(Direct { before, table, after })
    }
}
