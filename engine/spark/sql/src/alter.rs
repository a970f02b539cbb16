//! `ALTER`, `COMMENT ON` and `CREATE TABLE … LIKE`.

use crate::parser::Parser;
use crate::statement::{question, written};
use firesteel_spark_tree::{Condition, MetadataChange, Node, Statement, TableChange};

impl Parser<'_> {
    pub fn alter_table(&mut self, view: bool) -> Result<Statement, Condition> {
        let name = self.identifier()?;
        match self.table_change(view)? {
            Some(change) => Ok(Statement::AlterTable { name, view, change }),
            None if view => {
                Err(self.unsupported("this ALTER VIEW").instead("AS, RENAME TO, SET and UNSET TBLPROPERTIES"))
            }
            None => self.alter_partitions(&name),
        }
    }

    fn table_change(&mut self, view: bool) -> Result<Option<TableChange>, Condition> {
        if self.take_all(&["RENAME", "TO"]) {
            return Ok(Some(TableChange::Rename(self.identifier()?)));
        }
        if let Some(change) = self.metadata_change("TBLPROPERTIES")? {
            return Ok(Some(TableChange::Metadata(change)));
        }
        if view {
            let query =
                (self.take("AS") || self.sees_query_at(0)).then(|| self.query_with_text()).transpose()?;
            return Ok(query.map(|(query, text)| TableChange::SetQuery { query: Box::new(query), text }));
        }
        if self.take_all(&["ADD", "COLUMNS"]) || self.take_all(&["ADD", "COLUMN"]) {
            let columns = if self.sees("(") { self.columns()? } else { self.items(Self::column)? };
            return Ok(Some(TableChange::AddColumns(columns)));
        }
        let start = self.position();
        if self.take("ALTER") || self.take("CHANGE") {
            self.take("COLUMN");
            let column = self.name()?;
            if self.take("COMMENT") {
                return Ok(Some(TableChange::SetColumnComment { column, comment: self.string()? }));
            }
            self.back_to(start);
        }
        Ok(None)
    }

    /// `word` is what the properties are called.
    fn metadata_change(&mut self, word: &str) -> Result<Option<MetadataChange>, Condition> {
        Ok(if self.take_all(&["SET", word]) || self.take_all(&["SET", "PROPERTIES"]) {
            Some(MetadataChange::SetProperties(self.pairs()?))
        } else if self.take_all(&["UNSET", word]) || self.take_all(&["UNSET", "PROPERTIES"]) {
            // As in Spark, a property that is not there is no error either way.
            self.take_all(&["IF", "EXISTS"]);
            Some(MetadataChange::UnsetProperties(self.in_brackets(|p| p.items(Self::property_key))?))
        } else if self.take_all(&["SET", "LOCATION"]) {
            Some(MetadataChange::SetLocation(self.string()?))
        } else {
            None
        })
    }

    pub fn alter_database(&mut self) -> Result<Statement, Condition> {
        let name = self.identifier()?;
        let change = self.metadata_change("DBPROPERTIES")?.ok_or_else(|| self.unexpected())?;
        Ok(Statement::AlterDatabase { name, change })
    }

    /// `COMMENT ON TABLE t IS 'x'`
    pub fn comment_on(&mut self) -> Result<Statement, Condition> {
        let is_database = ["DATABASE", "SCHEMA", "NAMESPACE"].iter().any(|word| self.take(word));
        let view = !is_database && self.take("VIEW");
        let is_column = !is_database && !view && self.take("COLUMN");
        if !(is_database || view || is_column) {
            self.expect("TABLE")?;
        }
        let mut name = self.identifier()?;
        self.expect("IS")?;
        if is_column && let Some(column) = name.pop() {
            let change = TableChange::SetColumnComment { column, comment: self.string()? };
            return Ok(Statement::AlterTable { name, view, change });
        }
        let change = MetadataChange::SetComment(if self.take("NULL") { None } else { Some(self.string()?) });
        Ok(match is_database {
            true => Statement::AlterDatabase { name, change },
            false => Statement::AlterTable { name, view, change: TableChange::Metadata(change) },
        })
    }

    fn alter_partitions(&mut self, name: &[String]) -> Result<Statement, Condition> {
        let table = ("table", Some(written(name)));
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
            .instead("RENAME TO, SET and UNSET TBLPROPERTIES, SET LOCATION, ADD COLUMNS, ALTER COLUMN … COMMENT, ADD and DROP PARTITION"))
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
