//! How what a query writes comes to count: all of it, or nothing. Runs know a target by this alone; directories are one ([`super::writes`]).

use crate::driver::fleet::Executor;
use crate::error::RunError;

/// One run's write. Dropped between its steps, it has to be cleared up later.
pub(super) trait Commit {
    /// Fails before any task runs where the write would fail after them. `false`: an executor does not answer, and the query starts again.
    /// Nothing is left behind in either case.
    async fn prepare(&self, executors: &[Executor]) -> Result<bool, RunError>;

    /// Shows readers what was written. With `attempts`, only theirs counts.
    async fn commit(self, attempts: Option<&[String]>) -> Result<(), RunError>;

    async fn abort(self);
}
