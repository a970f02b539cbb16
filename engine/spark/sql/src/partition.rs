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
            && let Node::Catalog { command, arguments } = &mut query.node
        {
            let deletes_rows =
                matches!(command, CatalogCommand::DropPartition | CatalogCommand::TruncatePartition);
            for (name, value) in values {
                if value.is_none() && deletes_rows {
                    return Err(Condition::new(
                        "EMPTY_PARTITION_VALUE",
                        "42601",
                        format!("the partition column `{name}` needs a value"),
                    ));
                }
                if value.and_then(|value| arguments.insert(format!("partition.{name}"), value)).is_some() {
                    return Err(Condition::new(
                        "DUPLICATE_KEY",
                        "23505",
                        format!("PARTITION names `{name}` twice"),
                    ));
                }
            }
        }
        Ok(asked)
    }

    fn with_location(&mut self, asked: Statement) -> Result<Statement> {
        Ok(if self.take("LOCATION") { with_argument(asked, "location", self.string()?) } else { asked })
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
        if self.sees("PARTITION") && self.sees_at(1, "(") && self.sees_at(self.closes_at(1) + 2, "LOCATION") {
            let moved = question(CatalogCommand::AddPartition, [table(), ("moves", Some("true".to_owned()))]);
            let moved = self.of_partition(moved)?;
            self.expect("SET")?;
            return self.with_location(moved).map(Some);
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
            let one =
                self.of_partition(question(name, [table(), ("if_exists", Some(is_lenient.to_string()))]))?;
            statements.push(if is_added { self.with_location(one)? } else { one });
            self.take(",");
        }
        self.take("PURGE");
        if statements.is_empty() {
            return Err(self.unexpected());
        }

        // A mistake in the last partition leaves the first as it is.
        let checks =
            statements.iter().skip(1).map(|one| with_argument(one.clone(), "only_checks", "true".to_owned()));
        Ok(Some(Statement::Several(checks.chain(statements.clone()).collect())))
    }
}

fn with_argument(mut asked: Statement, name: &str, value: String) -> Statement {
    if let Statement::Query(query) = &mut asked
        && let Node::Catalog { arguments, .. } = &mut query.node
    {
        arguments.insert(name.to_owned(), value);
    }
    asked
}
