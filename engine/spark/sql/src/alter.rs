//! `ALTER`, `COMMENT ON` and `CREATE TABLE … LIKE`.

use crate::parser::Parser;
use crate::statement::{question, written};
use firesteel_spark_tree::{
    CatalogCommand, ColumnChange, ColumnPosition, Condition, MetadataChange, NewColumn, Statement,
    TableChange,
};

impl Parser<'_> {
    pub fn alter_table(&mut self, view: bool) -> Result<Statement, Condition> {
        let name = self.identifier()?;
        if let Some(statement) = self.new_owner("table", &name)? {
            return Ok(statement);
        }
        match self.table_change(view)? {
            Some(change) => Ok(Statement::AlterTable { name, view, change }),
            None if view => Err(self
                .unsupported("this ALTER VIEW")
                .instead("AS, RENAME TO, WITH SCHEMA, SET and UNSET TBLPROPERTIES")),
            None => self.alter_partitions(&name)?.ok_or_else(|| {
                self.unsupported("this ALTER TABLE").instead(
                    "RENAME TO, SET and UNSET TBLPROPERTIES, SET LOCATION, ADD COLUMNS, ALTER COLUMN, CLUSTER BY, \
                     ADD and DROP PARTITION",
                )
            }),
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
            if self.take_all(&["WITH", "SCHEMA"]) {
                return Ok(Some(TableChange::SetSchemaMode(self.schema_mode()?)));
            }
            let query =
                (self.take("AS") || self.sees_query_at(0)).then(|| self.query_with_text()).transpose()?;
            return Ok(query.map(|(query, text)| TableChange::SetQuery { query: Box::new(query), text }));
        }
        if self.take_all(&["ADD", "COLUMNS"]) || self.take_all(&["ADD", "COLUMN"]) {
            let all = |p: &mut Self| p.items(Self::new_column);
            let columns = if self.sees("(") { self.in_brackets(all)? } else { all(self)? };
            return Ok(Some(TableChange::AddColumns(columns)));
        }
        if self.take_all(&["CLUSTER", "BY"]) {
            let columns = if self.take("NONE") {
                Vec::new()
            } else {
                self.in_brackets(|p| p.items(Self::qualified_name))?
            };
            return Ok(Some(TableChange::ClusterBy(columns)));
        }
        if self.take("ALTER") || self.take("CHANGE") {
            self.take("COLUMN");
            return self.alter_columns().map(Some);
        }
        if self.sees_all(&["REPLACE", "COLUMNS"]) {
            return Ok(Some(self.refused_change("REPLACE COLUMNS")));
        }
        let of_iceberg = [
            ("a sort order or distribution by WRITE", self.sees("WRITE")),
            (
                "a change of branches or tags",
                (1..4).any(|n| self.sees_any_at(n, &["BRANCH", "TAG"]))
                    && self.sees_any(&["CREATE", "REPLACE"])
                    || self.sees_any_at(1, &["BRANCH", "TAG"]) && self.sees("DROP"),
            ),
            ("a change of identifier fields", self.sees_at(1, "IDENTIFIER") && self.sees_at(2, "FIELDS")),
        ];
        if let Some((operation, _)) = of_iceberg.into_iter().find(|(_, is_it)| *is_it) {
            return Ok(Some(self.refused_change(operation)));
        }
        self.lake_change()
    }

    /// `address.zip INT AFTER city`
    fn new_column(&mut self) -> Result<NewColumn, Condition> {
        let mut parent = Vec::new();
        while self.sees_at(1, ".") {
            parent.push(self.name()?);
            self.expect(".")?;
        }
        let field = self.column_before(&["FIRST", "AFTER"])?;
        let position = self.column_position()?;
        Ok(NewColumn { parent, field, position })
    }

    fn column_position(&mut self) -> Result<ColumnPosition, Condition> {
        Ok(if self.take("FIRST") {
            ColumnPosition::First
        } else if self.take("AFTER") {
            ColumnPosition::After(self.name()?)
        } else {
            ColumnPosition::Last
        })
    }

    /// Skips the rest of the statement.
    fn refused_change(&mut self, operation: &'static str) -> TableChange {
        self.back_to(usize::MAX);
        TableChange::Unsupported(operation)
    }

    fn alter_columns(&mut self) -> Result<TableChange, Condition> {
        let mut changes = Vec::new();
        loop {
            let Ok([column]) = <[String; 1]>::try_from(self.qualified_name()?) else {
                return Ok(self.refused_change("ALTER COLUMN of a nested field"));
            };
            let change = if self.take("COMMENT") {
                ColumnChange::Comment(self.string()?)
            } else if self.take("TYPE") {
                match self.data_type()? {
                    firesteel_spark_tree::DataType::Collated(_) => {
                        return Err(self.unsupported("changing a column's collation"));
                    }
                    data_type => ColumnChange::Type(data_type),
                }
            } else if self.take_all(&["SET", "DEFAULT"]) {
                ColumnChange::Default(Some(self.with_text(Self::expression)?.1))
            } else if self.take_all(&["DROP", "DEFAULT"]) {
                ColumnChange::Default(None)
            } else if self.take_all(&["DROP", "NOT", "NULL"]) {
                ColumnChange::DropNotNull
            } else if self.sees_any(&["FIRST", "AFTER"]) {
                ColumnChange::Move(self.column_position()?)
            } else if self.sees_all(&["SET", "NOT"]) {
                return Ok(self.refused_change("ALTER COLUMN ... SET NOT NULL"));
            } else {
                // Hive's `CHANGE a a INT COMMENT 'x'`.
                let field = self.column_before(&["FIRST", "AFTER"])?;
                if self.sees_any(&["FIRST", "AFTER"]) {
                    changes.push((column.clone(), ColumnChange::Move(self.column_position()?)));
                }
                if !field.name.eq_ignore_ascii_case(&column) {
                    return Ok(self.refused_change("RENAME COLUMN"));
                }
                changes.extend(field.comment().map(|text| (column.clone(), ColumnChange::Comment(text))));
                changes.extend(
                    field.default_sql().map(|sql| (column.clone(), ColumnChange::Default(Some(sql)))),
                );
                ColumnChange::Type(field.data_type)
            };
            changes.push((column, change));
            if !self.take(",") {
                return Ok(TableChange::AlterColumns(changes));
            }
        }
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
        if let Some(statement) = self.new_owner("database", &name)? {
            return Ok(statement);
        }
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
            let change = TableChange::AlterColumns(vec![(column, ColumnChange::Comment(self.string()?))]);
            return Ok(Statement::AlterTable { name, view, change });
        }
        let change = MetadataChange::SetComment(if self.take("NULL") { None } else { Some(self.string()?) });
        Ok(match is_database {
            true => Statement::AlterDatabase { name, change },
            false => Statement::AlterTable { name, view, change: TableChange::Metadata(change) },
        })
    }

    pub fn table_like(&mut self, name: &[String], if_not_exists: bool) -> Result<Statement, Condition> {
        let like = ("like", Some(written(&self.identifier()?)));
        let format = ("format", self.take("USING").then(|| self.name()).transpose()?);
        let path = ("path", self.take("LOCATION").then(|| self.string()).transpose()?);
        Ok(question(
            CatalogCommand::CreateTableLike,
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
