//! Statements by their first words.

use firesteel_spark_tree::tokens::unescape;
use firesteel_spark_tree::{
    CatalogCommand, Condition, LakeStatement, Node, Options, RowChange, Statement, VariableStatement,
    quoted_if_needed,
};

use crate::parser::Parser;

type Result<T> = std::result::Result<T, Condition>;

/// What Spark reads and we do not offer, by its first words, with the nearest that exists.
const REFUSED: [(&[&str], &str, &str); 8] = [
    (&["ALTER"], "ALTER", "ALTER TABLE, ALTER VIEW and ALTER DATABASE"),
    (&["ADD"], "ADD", "spark.addArtifact"),
    (&["LIST"], "LIST of files", ""),
    (&["LOAD", "DATA"], "LOAD DATA", "INSERT INTO t SELECT * FROM parquet.`path`"),
    (&["CREATE", "INDEX"], "an index", "PARTITIONED BY"),
    (&["DROP", "INDEX"], "an index", ""),
    (&["LOCK"], "LOCK", ""),
    (&["UNLOCK"], "UNLOCK", ""),
];

/// Statements of other systems, which Spark knows only to refuse them.
const FOREIGN: [&[&str]; 3] = [&["EXPORT", "TABLE"], &["IMPORT", "TABLE"], &["DFS"]];

impl Parser<'_> {
    pub fn statement(&mut self) -> Result<Statement> {
        if self.sees("WITH") && self.has_insert() {
            return self.insert_with_tables();
        }
        if self.sees("WITH") && self.has_merge() {
            let (tables, mut merge) = (self.common_tables()?, self.merge()?);
            merge.source = Node::With { tables, input: Box::new(merge.source) }.into();
            return Ok(Statement::Lake(LakeStatement::ChangeRows(RowChange::Merge(Box::new(merge)))));
        }
        if self.sees("FROM") && self.has_insert() {
            return self.multi_insert();
        }
        if self.sees_any(&["SELECT", "WITH", "FROM", "VALUES", "TABLE", "("]) {
            return self.query().map(Statement::Query);
        }
        if let Some(words) = FOREIGN.into_iter().find(|words| self.sees_all(words)) {
            let what = words.join(" ");
            let message = format!("There is no statement {what}.");
            return Err(self.fault("INVALID_STATEMENT_OR_CLAUSE", "42601", message).with("operation", what));
        }
        if self.sees("COPY") && !self.sees_at(1, "INTO") {
            return Err(self.unexpected_with(
                "INSERT OVERWRITE DIRECTORY writes files, INSERT INTO appends to a table, and -o csv prints one file",
            ));
        }
        if let Some(statement) = self.grant_statement()? {
            return Ok(statement);
        }
        if let Some(statement) = self.lake_statement()? {
            return Ok(statement);
        }
        for (word, view) in [("TABLE", false), ("VIEW", true)] {
            if self.take_all(&["ALTER", word]) {
                return self.alter_table(view);
            }
        }
        if ["DATABASE", "SCHEMA", "NAMESPACE"].iter().any(|word| self.take_all(&["ALTER", word])) {
            return self.alter_database();
        }
        if self.take_all(&["COMMENT", "ON"]) {
            return self.comment_on();
        }
        if let Some((_, what, nearest)) = REFUSED.into_iter().find(|(words, ..)| self.sees_all(words)) {
            let fault = self.unsupported(what);
            return Err(if nearest.is_empty() { fault } else { fault.instead(nearest) });
        }
        let word = self.text_of(self.token()).to_ascii_uppercase();
        match word.as_str() {
            "CREATE" | "REPLACE" => self.create(),
            "INSERT" => self.insert(),
            "DECLARE" => self.declare(),
            "SET" if self.sees_any_at(1, &["VAR", "VARIABLE"]) => self.set_variables(),
            "EXECUTE" => self.execute_immediate(),
            "BEGIN" => self.script(),
            "DROP" => self.drop(),
            "SHOW" => self.show(),
            "DESCRIBE" | "DESC" => self.describe(),
            "USE" => self.choose(),
            "CACHE" => self.cache(),
            "UNCACHE" => {
                self.expect_all(&["UNCACHE", "TABLE"])?;
                let if_exists = self.take_all(&["IF", "EXISTS"]);
                Ok(Statement::Uncache { name: self.identifier()?, if_exists })
            }
            "CLEAR" => self.expect_all(&["CLEAR", "CACHE"]).map(|()| Statement::ClearCache),
            "REFRESH" => self.refresh(),
            "EXPLAIN" => self.explain(),
            "TRUNCATE" => {
                self.expect_all(&["TRUNCATE", "TABLE"])?;
                let name = self.identifier()?;
                if self.sees("PARTITION") {
                    return self.of_partition(question(
                        CatalogCommand::TruncatePartition,
                        [("table", Some(written(&name)))],
                    ));
                }
                Ok(Statement::TruncateTable { name })
            }
            "ANALYZE" => {
                self.advance();
                let asked = if self.take("TABLES") {
                    question(CatalogCommand::AnalyzeTables, [("database", self.of_database()?)])
                } else {
                    self.expect("TABLE")?;
                    let table = Some(written(&self.identifier()?));
                    self.of_partition(question(CatalogCommand::AnalyzeTable, [("table", table)]))?
                };
                // Statistics are read from the files anew for each query: whatever was asked for is there.
                self.expect_all(&["COMPUTE", "STATISTICS"])?;
                if self.take("FOR") && !self.take_all(&["ALL", "COLUMNS"]) {
                    self.expect("COLUMNS")?;
                    self.items(|p| p.name())?;
                }
                self.take("NOSCAN");
                Ok(asked)
            }
            "MSCK" | "REPAIR" => {
                self.take("MSCK");
                self.expect_all(&["REPAIR", "TABLE"])?;
                let table = self.identifier()?;
                let mode = ["ADD", "DROP", "SYNC"].into_iter().find(|mode| self.take(mode));
                if mode.is_some() {
                    self.expect("PARTITIONS")?;
                }
                Ok(question(
                    CatalogCommand::RecoverPartitions,
                    [("table", Some(written(&table))), ("mode", mode.map(str::to_owned))],
                ))
            }
            _ => Err(self.unexpected()),
        }
    }

    fn drop(&mut self) -> Result<Statement> {
        self.expect("DROP")?;
        let temporary = self.take("TEMPORARY") || self.take("TEMP");
        if temporary && (self.take("VARIABLE") || self.take("VAR")) {
            let if_exists = self.take_all(&["IF", "EXISTS"]);
            return Ok(Statement::Variable(VariableStatement::Drop { name: self.identifier()?, if_exists }));
        }
        if temporary || self.sees("FUNCTION") {
            self.expect("FUNCTION")?;
            let if_exists = ("if_exists", Some(self.take_all(&["IF", "EXISTS"]).to_string()));
            let function = ("function", Some(written(&self.identifier()?)));
            return Ok(question(
                CatalogCommand::DropFunction,
                [if_exists, function, ("temporary", Some(temporary.to_string()))],
            ));
        }
        let database = ["DATABASE", "SCHEMA", "NAMESPACE"].iter().any(|word| self.take(word));
        let view = !database && self.take("VIEW");
        if !database && !view {
            self.expect("TABLE")?;
        }
        let if_exists = self.take_all(&["IF", "EXISTS"]);
        let name = self.identifier()?;
        if database {
            let cascade = self.take("CASCADE");
            if !cascade {
                self.take("RESTRICT");
            }
            return Ok(Statement::DropDatabase { name, if_exists, cascade });
        }
        Ok(Statement::DropTable { name, if_exists, view, purge: !view && self.take("PURGE") })
    }

    fn choose(&mut self) -> Result<Statement> {
        self.expect("USE")?;
        if self.sees_any(&["DATABASE", "SCHEMA", "NAMESPACE"]) && !self.ends_at(1) {
            self.advance();
        }
        Ok(Statement::Use { name: self.identifier()? })
    }

    /// `CACHE [LAZY] TABLE t [OPTIONS (…)] [[AS] SELECT …]`
    fn cache(&mut self) -> Result<Statement> {
        self.expect("CACHE")?;
        let lazy = self.take("LAZY");
        self.expect("TABLE")?;
        let name = self.identifier()?;
        if self.sees_all(&["OPTIONS", "("]) {
            // How rows are kept is the engine's business.
            self.advance();
            self.properties()?;
        }
        let query = if self.take("AS") || self.sees_query_at(0) { Some(self.query()?) } else { None };
        Ok(Statement::Cache { name, query, lazy })
    }

    fn refresh(&mut self) -> Result<Statement> {
        self.expect("REFRESH")?;
        if self.take("FUNCTION") {
            return Ok(question(
                CatalogCommand::RefreshFunction,
                [("function", Some(written(&self.identifier()?)))],
            ));
        }
        if self.sees_string() {
            let path = self.string()?;
            return Ok(question(CatalogCommand::RefreshByPath, [("path", Some(path))]));
        }
        if self.sees("TABLE") && !self.ends_at(1) {
            self.advance();
            return Ok(Statement::Refresh { name: self.identifier()? });
        }
        let start = self.token().start;
        while !self.ends_at(0) {
            self.advance();
        }
        let path = self.text().get(start..self.token().start).unwrap_or_default().trim();
        if path.is_empty() {
            return Err(self.unexpected());
        }
        Ok(question(CatalogCommand::RefreshByPath, [("path", Some(path.to_owned()))]))
    }

    fn explain(&mut self) -> Result<Statement> {
        self.expect("EXPLAIN")?;
        let modes = ["EXTENDED", "FORMATTED", "CODEGEN", "COST"];
        // Spark only has EXPLAIN of the statement ANALYZE TABLE.
        let measures = !self.sees_any_at(1, &["TABLE", "TABLES"]) && self.take("ANALYZE");
        let mode = match measures {
            true if self.take("VERBOSE") => "ANALYZE VERBOSE",
            true => "ANALYZE",
            false => modes.into_iter().find(|mode| self.take(mode)).unwrap_or("SIMPLE"),
        };
        if self.sees("LOGICAL") {
            let message = "EXPLAIN LOGICAL is not valid. EXPLAIN EXTENDED shows logical plans.";
            return Err(self
                .fault("INVALID_STATEMENT_OR_CLAUSE", "42601", message)
                .with("operation", "EXPLAIN LOGICAL"));
        }
        Ok(Statement::Explain { statement: Box::new(self.statement()?), mode: mode.to_ascii_lowercase() })
    }

    /// `('a' = 'b', c.d 1, e true)`. Names are in lower case, as Spark compares them.
    pub fn properties(&mut self) -> Result<Options> {
        Ok(firesteel_spark_tree::options::from_pairs(self.pairs()?))
    }

    pub fn property_key(&mut self) -> Result<String> {
        // Two texts side by side are a name and its value here.
        if self.sees_string() {
            let token = self.advance();
            return Ok(unescape(self.text_of(token)));
        }
        Ok(self.qualified_name()?.join("."))
    }

    /// [`Self::properties`] with their names as they are written.
    pub fn pairs(&mut self) -> Result<Options> {
        let pairs = self.in_brackets(|p| {
            p.items(|p| {
                let key = p.property_key()?;
                p.take("=");
                Ok((key, p.property_value()?))
            })
        })?;
        Ok(pairs.into_iter().collect())
    }

    /// A string, or the text of a number or a word.
    pub fn property_value(&mut self) -> Result<String> {
        if self.sees_string() {
            return self.string();
        }
        if self.ends_at(0) {
            return Err(self.unexpected());
        }
        let minus = if self.take("-") { "-" } else { "" };
        let token = self.advance();
        Ok(format!("{minus}{}", self.text_of(token)))
    }
}

/// A question about names, as `spark.catalog` asks them, too.
pub(crate) fn question<const N: usize>(
    command: CatalogCommand,
    arguments: [(&str, Option<String>); N],
) -> Statement {
    let arguments =
        arguments.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect();
    Statement::Query(Node::Catalog { command, arguments }.into())
}

/// A name as text that can be read again.
pub(crate) fn written(name: &[String]) -> String {
    name.iter().map(|part| quoted_if_needed(part)).collect::<Vec<_>>().join(".")
}
