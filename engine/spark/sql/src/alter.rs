//! `ALTER TABLE` and `CREATE TABLE … LIKE`, as changes that the catalog is asked for.

use crate::parser::Parser;
use crate::statement::{question, written};
use firesteel_spark_tree::{Condition, DataType, Node, Statement};

impl Parser<'_> {
    pub fn alter_table(&mut self) -> Result<Statement, Condition> {
        let table = ("table", Some(written(&self.identifier()?)));
        if self.take_all(&["ADD", "COLUMNS"]) || self.take_all(&["ADD", "COLUMN"]) {
            let columns = if self.sees("(") { self.columns()? } else { self.items(Self::column)? };
            return Ok(question("add_columns", [table, ("schema", Some(DataType::Struct(columns).json()))]));
        }
        if self.take_all(&["RECOVER", "PARTITIONS"]) {
            return Ok(question("recover_partitions", [table]));
        }
        // Partitions are the directories that are there.
        if self.take_all(&["ADD", "PARTITION"]) || self.take_all(&["ADD", "IF", "NOT", "EXISTS", "PARTITION"])
        {
            self.properties()?;
            if self.sees("LOCATION") {
                return Err(self
                    .unsupported("a partition with a LOCATION")
                    .instead("a directory NAME=VALUE below the table's"));
            }
            return Ok(question("recover_partitions", [table]));
        }
        let if_exists = self.take_all(&["DROP", "IF", "EXISTS", "PARTITION"]);
        if if_exists || self.take_all(&["DROP", "PARTITION"]) {
            let values =
                self.properties()?.into_iter().map(|(name, value)| (format!("partition.{name}"), value));
            let own = [
                ("table".to_owned(), table.1.unwrap_or_default()),
                ("if_exists".to_owned(), if_exists.to_string()),
            ];
            self.take("PURGE");
            return Ok(Statement::Query(
                Node::Catalog {
                    question: "drop_partition".to_owned(),
                    arguments: values.chain(own).collect(),
                }
                .into(),
            ));
        }
        Err(self
            .unsupported("this ALTER TABLE")
            .instead("ADD COLUMNS, ADD and DROP PARTITION, or writing the table anew"))
    }

    pub fn table_like(&mut self, name: &[String], if_not_exists: bool) -> Result<Statement, Condition> {
        let like = ("like", Some(written(&self.identifier()?)));
        let format = ("format", self.take("USING").then(|| self.name()).transpose()?);
        let path = ("path", self.take("LOCATION").then(|| self.string()).transpose()?);
        Ok(question(
            "create_table_like",
            [
                ("table", Some(written(name))),
                like,
                format,
                path,
                ("if_not_exists", Some(if_not_exists.to_string())),
            ],
        ))
    }
}
