//! `readStream` in a query: the rows of the running batch, or outside of one only the columns.

use super::Names;
use crate::connector::SourceDefinition;
use firesteel_spark_plans::Source;
use firesteel_spark_tree::{Condition, Node};

impl Names<'_> {
    pub(super) fn stream_source(&self, plan_id: Option<i64>, read: &Node) -> Result<Source, Condition> {
        let (mut table, mut name) = (None, Vec::new());
        if let Node::Table { name: written, options } = read {
            let look_up = || self.current(written)?.ok_or_else(|| super::no_table(written));
            let found = self.binding.remember("streamed table", &written.join("."), look_up)?;
            if found.is_view() {
                let source = self.table(written, options)?;
                let message =
                    format!("the view `{}` is no stream; stream the table that it reads", found.name);
                return source.rows.stream().map(|_| source).ok_or(Condition::new(
                    "UNSUPPORTED_STREAMING_SOURCE",
                    "42KDE",
                    message,
                ));
            }
            name = found.database.iter().cloned().chain([found.name.clone()]).collect();
            table = Some(found);
        }
        // A DataFrame that a query reads twice is one source.
        let define = || SourceDefinition::of(self.cx, read, table.as_deref());
        let source = self.binding.remember("stream", &format!("{plan_id:?} {read:?}"), define)?;
        let rows = match self.cx.batch.and_then(|batch| batch.rows_of(&source)) {
            None => source.unstarted()?,
            Some(rows) => {
                let types = |fields: &[firesteel_spark_tree::Field]| {
                    Vec::from_iter(fields.iter().map(|field| (field.name.clone(), field.data_type.clone())))
                };
                match rows.fields() {
                    now if types(&now) == types(&source.schema) => rows,
                    now => self.as_bound(rows, &source.name(), &now, &source.schema)?,
                }
            }
        };
        Ok(Source { rows, name })
    }
}
