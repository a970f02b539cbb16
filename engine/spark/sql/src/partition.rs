//! Statements about the partitions of a table.

use firesteel_spark_tree::{CatalogCommand, Condition, Node, Statement};

use crate::parser::Parser;
use crate::statement::{question, written};

type Result<T> = std::result::Result<T, Condition>;

impl Parser<'_> {
    /// Adds `PARTITION (a = 1, b)`, if that comes next, to a question as `partition.a`. A column without a value selects nothing.
    pub fn of_partition(&mut self, mut asked: Statement) -> Result<Statement> {
        if !self.take("PARTITION") {
            return Ok(asked);
        }
        let values = self.in_brackets(|p| {
            p.items(|p| Ok((p.name()?.to_lowercase(), p.take("=").then(|| p.partition_text()).transpose()?)))
        })?;
        if let Statement::Query(query) = &mut asked
            && let Node::Catalog { arguments, .. } = &mut query.node
        {
            arguments.extend(
                values.into_iter().filter_map(|(name, value)| Some((format!("partition.{name}"), value?))),
            );
        }
        Ok(asked)
    }

    fn partition_text(&mut self) -> Result<String> {
        if self.take("NULL") {
            return Ok("__HIVE_DEFAULT_PARTITION__".to_owned());
        }
        if self.sees_any(&["DATE", "TIMESTAMP", "TIMESTAMP_NTZ"]) {
            self.advance();
        }
        self.property_value()
    }

    /// What follows `ALTER TABLE name`; `None` if it is about something else.
    pub fn alter_partitions(&mut self, name: &[String]) -> Result<Option<Statement>> {
        let table = || ("table", Some(written(name)));
        if self.take_all(&["RECOVER", "PARTITIONS"]) {
            return Ok(Some(question(CatalogCommand::RecoverPartitions, [table()])));
        }
        let is_added = self.sees("ADD");
        if !self.sees_any(&["ADD", "DROP"]) || !self.sees_any_at(1, &["PARTITION", "IF"]) {
            return Ok(None);
        }
        self.advance();
        let is_lenient = self.take_all(if is_added { &["IF", "NOT", "EXISTS"] } else { &["IF", "EXISTS"] });
        let mut statements = Vec::new();
        while self.sees("PARTITION") {
            let name = if is_added { CatalogCommand::AddPartition } else { CatalogCommand::DropPartition };
            statements.push(
                self.of_partition(question(name, [table(), ("if_exists", Some(is_lenient.to_string()))]))?,
            );
            if self.sees("LOCATION") {
                return Err(self
                    .unsupported("a partition with a LOCATION")
                    .instead("a directory NAME=VALUE below the table's"));
            }
            self.take(",");
        }
        self.take("PURGE");
        if statements.is_empty() { Err(self.unexpected()) } else { Ok(Some(Statement::Several(statements))) }
    }
}
