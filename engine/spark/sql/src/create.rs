//! `CREATE TABLE`, `CREATE VIEW`, `CREATE DATABASE`.

use firesteel_spark_tree::tokens::Kind;
use firesteel_spark_tree::{
    Buckets, Condition, DataType, Field, Options, PartitionTransform, Relation, Statement, TableDefinition,
    ViewDefinition,
};

use crate::parser::Parser;

type Result<T> = std::result::Result<T, Condition>;

impl Parser<'_> {
    pub fn create(&mut self) -> Result<Statement> {
        let must_exist = self.take("REPLACE");
        let replace = must_exist || {
            self.expect("CREATE")?;
            self.take_all(&["OR", "REPLACE"])
        };
        if !replace && ["DATABASE", "SCHEMA", "NAMESPACE"].iter().any(|word| self.take(word)) {
            return self.create_database();
        }
        let global = self.take("GLOBAL");
        let temporary = self.take("TEMPORARY") || self.take("TEMP");
        // `CREATE TEMPORARY TABLE … USING` is an older spelling of a view over files.
        let has_format = || {
            (0..)
                .take_while(|n| !self.ends_statement_at(*n) && !self.sees_at(*n, "AS"))
                .any(|n| self.sees_at(n, "USING"))
        };
        if self.sees("VIEW") || (temporary && self.sees("TABLE") && has_format()) {
            self.advance();
            return self.create_view(replace, global, temporary);
        }
        if !global && self.take("FUNCTION") {
            return self.create_function(replace, temporary);
        }
        if temporary || global {
            return Err(match self.sees("TABLE") {
                true => self.unsupported("a temporary table").instead("CREATE TEMPORARY VIEW"),
                false => self.unexpected(),
            });
        }
        self.take("EXTERNAL");
        self.expect("TABLE")?;
        self.create_table(TableDefinition { replace, must_exist, ..TableDefinition::default() })
    }

    fn create_database(&mut self) -> Result<Statement> {
        let if_not_exists = self.take_all(&["IF", "NOT", "EXISTS"]);
        let name = self.identifier()?;
        let (mut location, mut comment, mut properties) = (None, None, Options::new());
        loop {
            if self.take("COMMENT") {
                comment = Some(self.string()?);
            } else if self.take("LOCATION") {
                location = Some(self.string()?);
            } else if self.take("WITH") {
                if !self.take("PROPERTIES") {
                    self.expect("DBPROPERTIES")?;
                }
                properties.extend(self.pairs()?);
            } else {
                return Ok(Statement::CreateDatabase { name, if_not_exists, location, comment, properties });
            }
        }
    }

    fn create_view(&mut self, replace: bool, global: bool, temporary: bool) -> Result<Statement> {
        let if_not_exists = self.take_all(&["IF", "NOT", "EXISTS"]);
        let name = self.identifier()?;
        if replace && if_not_exists {
            let message = "A view is created OR REPLACEd, or only IF NOT EXISTS, not both.";
            return Err(self
                .fault("CREATE_VIEW_WITH_IF_NOT_EXISTS_AND_REPLACE", "42601", message)
                .with("viewName", name.join(".")));
        }
        if let (true, [database, view]) = (temporary, &name[..])
            && !database.eq_ignore_ascii_case("session")
        {
            let message = format!(
                "The temporary view `{view}` belongs to the session, not to `{database}`. Leave that out."
            );
            return Err(self.fault("INVALID_TEMP_OBJ_QUALIFIER", "42602", message));
        }
        // `(a, b COMMENT 'x')` names columns, `(a INT)` describes files.
        let typed = self.sees("(") && !self.ends_at(2) && !self.sees_at(2, "COMMENT");
        if temporary && (typed || self.sees("USING")) {
            let schema = if typed { Some(DataType::Struct(self.columns()?)) } else { None };
            self.expect("USING")?;
            let mut table = TableDefinition {
                name,
                schema,
                format: Some(self.qualified_name()?.join(".")),
                temporary_view: true,
                if_not_exists,
                replace,
                ..TableDefinition::default()
            };
            if self.sees_all(&["OPTIONS", "("]) {
                self.advance();
                table.options = self.properties()?;
            }
            table.location = table.options.remove("path");
            return Ok(Statement::CreateTable(table));
        }
        let columns = match self.sees("(") {
            true => self.in_brackets(|p| {
                p.items(|p| Ok((p.name()?, p.take("COMMENT").then(|| p.string()).transpose()?)))
            })?,
            false => Vec::new(),
        };
        let (mut comment, mut properties, mut schema_mode) = (None, Options::new(), None);
        loop {
            if self.take("COMMENT") {
                comment = Some(self.string()?);
            } else if self.take("TBLPROPERTIES") {
                properties.extend(self.pairs()?);
            } else if self.take_all(&["WITH", "SCHEMA"]) {
                schema_mode = Some(self.schema_mode()?);
            } else {
                break;
            }
        }
        self.expect("AS")?;
        let (query, text) = self.query_with_text()?;
        Ok(Statement::CreateView(ViewDefinition {
            name,
            columns,
            query,
            text,
            comment,
            properties,
            schema_mode,
            temporary,
            global,
            replace,
            if_not_exists,
        }))
    }

    pub fn query_with_text(&mut self) -> Result<(Relation, String)> {
        self.with_text(Self::query)
    }

    /// What follows `WITH SCHEMA`.
    pub fn schema_mode(&mut self) -> Result<String> {
        let modes: [&[&str]; 4] = [&["BINDING"], &["COMPENSATION"], &["EVOLUTION"], &["TYPE", "EVOLUTION"]];
        let mode = modes.into_iter().find(|words| self.take_all(words));
        Ok(mode.ok_or_else(|| self.unexpected())?.join(" "))
    }

    fn create_table(&mut self, begun: TableDefinition) -> Result<Statement> {
        let if_not_exists = self.take_all(&["IF", "NOT", "EXISTS"]);
        let name = self.identifier()?;
        if self.take("LIKE") {
            return self.table_like(&name, if_not_exists);
        }
        let clone_of = self.clone_source()?;
        let mut columns = if self.sees("(") && !self.sees_query_at(1) {
            self.in_brackets(|p| p.items(Self::table_column))?
        } else {
            Vec::new()
        };
        let written = !columns.is_empty();
        let mut table = TableDefinition { name, if_not_exists, clone_of, ..begun };
        table.format = table.clone_of.as_ref().map(|_| "delta".to_owned());
        while self.clause_of_table(&mut table, &mut columns)? {}
        if self.take("AS") || self.sees_query_at(0) {
            if written {
                let message =
                    "The columns of CREATE TABLE … AS SELECT come from the SELECT. Leave the list out.";
                return Err(self.fault("_LEGACY_ERROR_TEMP_0035", "0A000", message));
            }
            table.query = Some(self.query()?);
        }
        table.location = table.location.take().or_else(|| table.options.remove("path"));
        table.schema = (!columns.is_empty()).then_some(DataType::Struct(columns));
        Ok(Statement::CreateTable(table))
    }

    /// `USING …`, `PARTITIONED BY …` and others, in any order; false when there is no more.
    fn clause_of_table(&mut self, table: &mut TableDefinition, columns: &mut Vec<Field>) -> Result<bool> {
        if self.take("USING") {
            table.format = Some(self.qualified_name()?.join("."));
        } else if self.take_all(&["STORED", "AS"]) {
            self.stored_as(table)?;
        } else if self.take_all(&["ROW", "FORMAT"]) {
            self.row_format(table)?;
        } else if self.take("OPTIONS") {
            table.options.extend(self.properties()?);
        } else if self.take("TBLPROPERTIES") {
            table.properties.extend(self.pairs()?);
        } else if self.take("LOCATION") {
            table.location = Some(self.string()?);
        } else if self.take("COMMENT") {
            table.comment = Some(self.string()?);
        } else if self.take_all(&["PARTITIONED", "BY"]) {
            let parts = self.in_brackets(|p| p.items(Self::partition_column))?;
            let (transforms, fields): (Vec<_>, Vec<_>) = parts.into_iter().unzip();
            table.set_partitioning(transforms);
            columns.extend(fields.into_iter().flatten());
        } else if self.take_all(&["CLUSTERED", "BY"]) {
            table.buckets = Some(self.buckets()?);
        } else if self.take_all(&["CLUSTER", "BY"]) {
            table.cluster_by = self.in_brackets(|p| p.items(Self::qualified_name))?;
        } else if self.sees_any(&["STORED", "SKEWED", "DEFAULT"]) {
            return Err(self.unsupported("this clause of Hive").instead("USING csv, json, text or parquet"));
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    fn buckets(&mut self) -> Result<Buckets> {
        let columns = self.name_list()?;
        let ascending = |p: &mut Self| {
            let name = p.name()?;
            if p.sees("DESC") {
                return Err(p.unsupported("buckets in descending order").instead("SORTED BY without DESC"));
            }
            p.take("ASC");
            Ok(name)
        };
        let is_sorted = self.take_all(&["SORTED", "BY"]);
        let sorted_by = if is_sorted { self.in_brackets(|p| p.items(ascending))? } else { Vec::new() };
        self.expect("INTO")?;
        let count = self.integer()?;
        self.expect("BUCKETS")?;
        Ok(Buckets { count, columns, sorted_by })
    }

    /// `d`, `days(d)`, or `d DATE`, which is a new column.
    fn partition_column(&mut self) -> Result<(PartitionTransform, Option<Field>)> {
        if self.sees_any_at(1, &["(", "."]) && !self.sees("IDENTIFIER") {
            return Ok((self.partition_transform()?, None));
        }
        let start = self.position();
        let name = self.name()?;
        if self.ends_at(0) {
            return Ok((PartitionTransform::identity(vec![name]), None));
        }
        self.back_to(start);
        let field = self.column()?;
        Ok((PartitionTransform::identity(vec![field.name.clone()]), Some(field)))
    }

    pub fn columns(&mut self) -> Result<Vec<Field>> {
        self.in_brackets(|p| p.items(Self::column))
    }

    /// `a INT NOT NULL DEFAULT 1 COMMENT 'x'`
    pub fn column(&mut self) -> Result<Field> {
        self.column_before(&[])
    }

    /// A column that may end at one of these words.
    pub fn column_before(&mut self, words: &[&str]) -> Result<Field> {
        let name = self.name()?;
        let data_type = self.data_type()?;
        self.column_options(Field::new(name, data_type, true).with_collation_in_metadata(), words)
    }

    /// A column of `CREATE TABLE`, which may be generated.
    fn table_column(&mut self) -> Result<Field> {
        let field = self.column_before(&["GENERATED"])?;
        if !self.take("GENERATED") {
            return Ok(field);
        }

        let field = field.with_generation(&self.generation()?);
        self.column_options(field, &[])
    }

    fn column_options(&mut self, mut field: Field, words: &[&str]) -> Result<Field> {
        loop {
            if self.take_all(&["NOT", "NULL"]) {
                field.nullable = false;
            } else if self.take("COMMENT") {
                field = field.with_comment(&self.string()?);
            } else if self.take("DEFAULT") {
                field = field.with_default(Some(&self.with_text(Self::expression)?.1));
            } else if self.token().kind == Kind::Word && !self.sees_any(words) {
                let what = self.text_of(self.token()).to_ascii_uppercase();
                return Err(match what.as_str() {
                    "FIRST" | "AFTER" | "GENERATED" | "PRIMARY" | "UNIQUE" | "REFERENCES" | "CHECK"
                    | "CONSTRAINT" => self.unsupported(format!("{what} of a column")),
                    _ => self.unexpected(),
                });
            } else {
                return Ok(field);
            }
        }
    }
}
