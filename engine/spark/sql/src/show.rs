//! `SHOW …` and `DESCRIBE …`: questions about names, answered by the catalog.

use firesteel_spark_tree::tokens::Kind;
use firesteel_spark_tree::{CatalogCommand, Condition, Statement};

use crate::parser::Parser;
use crate::statement::{question, written};

type Result<T> = std::result::Result<T, Condition>;

impl Parser<'_> {
    pub fn show(&mut self) -> Result<Statement> {
        self.expect("SHOW")?;
        if self.take_all(&["TABLE", "STATS"]) {
            return Ok(question(
                CatalogCommand::ShowTableStats,
                [("table", Some(written(&self.identifier()?)))],
            ));
        }
        if self.take_all(&["TABLE", "EXTENDED"]) {
            let database = self.of_database()?;
            let pattern = self.pattern()?;
            return self.of_partition(question(
                CatalogCommand::ShowTableExtended,
                [("database", database), ("pattern", pattern)],
            ));
        }
        for (word, name) in [("TABLES", CatalogCommand::ShowTables), ("VIEWS", CatalogCommand::ShowViews)] {
            if self.take(word) {
                let database = self.of_database()?;
                return Ok(question(name, [("database", database), ("pattern", self.pattern()?)]));
            }
        }
        if ["DATABASES", "SCHEMAS", "NAMESPACES"].iter().any(|word| self.take(word)) {
            let catalog = self.of_database()?;
            return Ok(question(
                CatalogCommand::ShowDatabases,
                [("catalog", catalog), ("pattern", self.pattern()?)],
            ));
        }
        if self.take("CATALOGS") {
            return Ok(question(CatalogCommand::ShowCatalogs, [("pattern", self.pattern()?)]));
        }
        if self.take("COLUMNS") {
            let table = self.of_database()?;
            let Some(table) = table else { return Err(self.unexpected_with("SHOW COLUMNS IN table")) };
            return Ok(question(
                CatalogCommand::ShowColumns,
                [("table", Some(table)), ("database", self.of_database()?)],
            ));
        }
        if self.take("CURRENT") {
            if !["DATABASE", "SCHEMA", "NAMESPACE"].iter().any(|word| self.take(word)) {
                return Err(self.unexpected());
            }
            return Ok(question(CatalogCommand::ShowCurrentNamespace, []));
        }
        if self.take_all(&["CREATE", "TABLE"]) {
            let table = written(&self.identifier()?);
            self.take_all(&["AS", "SERDE"]);
            return Ok(question(CatalogCommand::ShowCreateTable, [("table", Some(table))]));
        }
        if self.take("PARTITIONS") {
            let table = written(&self.identifier()?);
            return self.of_partition(question(CatalogCommand::ShowPartitions, [("table", Some(table))]));
        }
        if self.take("TBLPROPERTIES") {
            let table = written(&self.identifier()?);
            let key = match self.sees("(") {
                true => Some(self.in_brackets(|p| {
                    if p.sees_string() { p.string() } else { Ok(p.qualified_name()?.join(".")) }
                })?),
                false => None,
            };
            return Ok(question(CatalogCommand::ShowTblProperties, [("table", Some(table)), ("key", key)]));
        }
        self.functions()
    }

    fn functions(&mut self) -> Result<Statement> {
        let scope = ["USER", "SYSTEM", "ALL"].into_iter().find(|word| self.take(word)).unwrap_or("ALL");
        self.expect("FUNCTIONS")?;
        let database = self.of_database()?;
        let pattern = if self.token().kind == Kind::Word && !self.sees("LIKE") {
            self.qualified_name()?.pop()
        } else {
            self.pattern()?
        };
        let scope = Some(scope.to_ascii_lowercase());
        Ok(question(
            CatalogCommand::ShowFunctions,
            [("scope", scope), ("database", database), ("pattern", pattern)],
        ))
    }

    /// `IN a.b`, `FROM a.b`
    pub fn of_database(&mut self) -> Result<Option<String>> {
        Ok(if self.take("IN") || self.take("FROM") { Some(written(&self.identifier()?)) } else { None })
    }

    /// `[LIKE] 'a*'`
    fn pattern(&mut self) -> Result<Option<String>> {
        if self.take("LIKE") || self.sees_string() { self.string().map(Some) } else { Ok(None) }
    }

    pub fn describe(&mut self) -> Result<Statement> {
        self.advance();
        let flag = |set: bool| set.then(|| "true".to_owned());
        if self.sees("FUNCTION") && !self.ends_at(1) {
            self.advance();
            let extended = self.sees("EXTENDED") && !self.ends_at(1) && self.take("EXTENDED");
            // Operators are functions, too: DESCRIBE FUNCTION +.
            let name = if self.sees_string() {
                self.string()?
            } else if self.token().kind == Kind::Symbol {
                let token = self.advance();
                self.text_of(token).to_owned()
            } else {
                written(&self.identifier()?)
            };
            return Ok(question(
                CatalogCommand::DescribeFunction,
                [("function", Some(name)), ("extended", flag(extended))],
            ));
        }
        if self.sees_any(&["DATABASE", "SCHEMA", "NAMESPACE"]) && !self.ends_at(1) {
            self.advance();
            let extended = self.sees("EXTENDED") && !self.ends_at(1) && self.take("EXTENDED");
            let name = written(&self.identifier()?);
            return Ok(question(
                CatalogCommand::DescribeDatabase,
                [("database", Some(name)), ("extended", flag(extended))],
            ));
        }
        if self.token().kind == Kind::Text {
            let (_, file) = self.with_text(Self::file_literal)?;
            return Ok(question(
                CatalogCommand::DescribeQuery,
                [("query", Some(format!("SELECT * FROM {file}")))],
            ));
        }
        let query = self.sees("QUERY") && !self.ends_at(1) && self.take("QUERY");
        if query || (!self.sees("TABLE") && self.sees_query_at(0)) {
            let (_, text) = self.query_with_text()?;
            return Ok(question(CatalogCommand::DescribeQuery, [("query", Some(text))]));
        }
        if self.sees("TABLE") && !self.ends_at(1) {
            self.advance();
        }
        let extended = self.sees_any(&["EXTENDED", "FORMATTED"]) && !self.ends_at(1);
        if extended {
            self.advance();
        }
        let table = Some(written(&self.identifier()?));
        let arguments = |column| [("table", table.clone()), ("column", column), ("extended", flag(extended))];
        if self.take_all(&["AS", "JSON"]) {
            if !extended {
                let message = "DESCRIBE … AS JSON needs EXTENDED.";
                return Err(self.fault("DESCRIBE_JSON_NOT_EXTENDED", "0A000", message));
            }
            return Ok(question(CatalogCommand::DescribeJson, arguments(None)));
        }
        if self.ends_at(0) || self.sees_all(&["PARTITION", "("]) {
            let asked = self.of_partition(question(CatalogCommand::DescribeTable, arguments(None)))?;
            if self.sees_all(&["AS", "JSON"]) {
                return Err(self
                    .unsupported("DESCRIBE of a partition AS JSON")
                    .instead("DESCRIBE without it"));
            }
            return Ok(asked);
        }
        Ok(question(CatalogCommand::DescribeColumn, arguments(Some(written(&self.qualified_name()?)))))
    }
}
