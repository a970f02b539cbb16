//! Databases in a shadow run: every transaction is read-only. SQLite is a file, so the overlay diverts it.

use crate::error::Result;
use crate::write::Mode;
use crate::{Dialect, Endpoint, JdbcOptions, Relation};
use firesteel_shadow::{OutputKind, Shadow};
use firesteel_sources::SourceError;
use firesteel_sources::shadow::refuse;

const WAY_OUT: &str =
    "only the rows of df.write and INSERT are recorded, so leave this step out of the trial";

impl Endpoint {
    /// Whether it is a server, and this process a shadow run.
    pub(crate) fn is_shadowed(&self) -> bool {
        self.dialect != Dialect::Sqlite && Shadow::current().is_some()
    }

    /// Before what would change the database.
    pub(crate) fn check_not_shadowed(&self, what: &str) -> Result<()> {
        if self.is_shadowed() { refuse(|| format!("{what} in {self}"), WAY_OUT) } else { Ok(()) }
    }

    /// For a connection that runs a user's own statements, which may end our transaction and begin another. It is an option of the start,
    /// because a pooler would hand a `SET` on to production's clients.
    pub(crate) fn make_session_read_only(&mut self) {
        if self.is_shadowed() && self.dialect == Dialect::Postgres {
            *self.session.startup_options.get_or_insert_default() += " -c default_transaction_read_only=on";
        }
    }

    /// Before a user's own statement.
    pub(crate) fn check_stays_read_only(&self, sql: &str) -> Result<()> {
        let words = Vec::from_iter(sql.split_whitespace()).join(" ").to_lowercase();
        match ["read write", "transaction_read_only", "tx_read_only"].iter().any(|text| words.contains(text))
        {
            true => self.check_not_shadowed("a statement that allows writes"),
            false => Ok(()),
        }
    }
}

/// A server has refused a write in a read-only transaction.
pub(crate) fn refused_write(server: &str, message: &str) -> Option<SourceError> {
    refuse(|| format!("a change in {server} ({})", firesteel_common::redacted(message)), WAY_OUT).err()
}

impl JdbcOptions {
    /// Whether a shadow run records this write. What an update or an upsert does depends on the table, so those are refused.
    pub fn is_recorded(&self, mode: &Mode) -> bool {
        self.endpoint.is_shadowed() && !matches!(mode, Mode::Change(_)) && !self.write.merges_duplicates()
    }

    /// So that a comparison can tell how many rows production has appended.
    pub async fn count_rows(&self) -> Result<u64> {
        let table = self.table()?.sql(self.endpoint.dialect);
        let mut client = self.endpoint.connect().await?;
        Ok(client.number(&format!("SELECT count(*) FROM {table}")).await?.unsigned_abs())
    }

    /// The real table lacks the rows that the shadow has recorded for it, so a read would give wrong ones.
    pub fn check_not_recorded(&self) -> Result<()> {
        let Some(shadow) = Shadow::current() else { return Ok(()) };
        let database = self.endpoint.address("");
        let is_read = |table: &&str| match &self.relation {
            Relation::Table(name) => name.name == *table,
            Relation::Subquery(query) => query
                .split(|letter: char| !letter.is_alphanumeric() && letter != '_')
                .any(|word| word.eq_ignore_ascii_case(table)),
        };

        let outputs = shadow.outputs();
        let recorded = outputs.iter().filter(|output| output.kind == OutputKind::Database);
        match recorded.filter_map(|output| output.location.strip_prefix(&database)).find(is_read) {
            Some(table) => refuse(
                || format!("a read of {database}{table} after a write to it"),
                "the database lacks the recorded rows; run the reading job in another shadow",
            ),
            None => Ok(()),
        }
    }
}
