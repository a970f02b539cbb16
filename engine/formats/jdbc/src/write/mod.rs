//! Writing. Tasks load their rows into a staging table, and the driver publishes them in one transaction. README.md has the protocol.

mod changes;
mod commit;
mod condition;
mod counter;
mod create;
mod environment;
mod fill;
mod ids;
mod load;
mod method;
mod options;
mod outcome;
mod plan;
mod progress;
mod publish;
mod spool;
mod stage;
mod swap;

pub use changes::{ACTION, RowAction, RowChanges, RowIdentity};
pub use commit::JdbcCommitter;
pub use condition::translate_condition;
pub use ids::WriteIds;
pub(crate) use load::Loader;
pub use options::DELETE_ALL;
pub(crate) use options::{OnConflict, WriteOptions};
pub use plan::{JdbcWrite, Mode, Planned};
pub use publish::Published;
pub use spool::Spool;
pub use stage::Staged;
pub(crate) use stage::is_internal;
