//! `INSERT INTO`, `INSERT OVERWRITE`, into tables and directories.

use firesteel_spark_tree::{
    Condition, Expression, InsertTarget, Node, Options, Relation, SaveMode, Statement, Write, WriteTarget,
};

use firesteel_spark_tree::tokens::Kind;

use crate::parser::Parser;

type Result<T> = std::result::Result<T, Condition>;

impl Parser<'_> {
    pub fn insert(&mut self) -> Result<Statement> {
        Ok(match self.insert_or_replace(None)? {
            (write, Some(condition)) => {
                Statement::OverwriteWhere(Write { mode: SaveMode::Overwrite, ..write }, condition)
            }
            (write, None) => Statement::Write(write),
        })
    }

    /// Whether `INSERT INTO` or `INSERT OVERWRITE` stands anywhere in the rest of the text.
    pub fn has_insert(&self) -> bool {
        (0..)
            .take_while(|n| self.ahead(*n).kind != Kind::End)
            .any(|n| self.sees_at(n, "INSERT") && self.sees_any_at(n + 1, &["INTO", "OVERWRITE"]))
    }

    /// `WITH … INSERT INTO …`
    pub fn insert_with_tables(&mut self) -> Result<Statement> {
        let tables = self.common_tables()?;
        let writes = if self.sees("FROM") { self.inserts()? } else { vec![self.insert_from(None)?] };
        let with_tables = |write: Write| {
            let input = Node::With { tables: tables.clone(), input: Box::new(write.input) }.into();
            Write { input, ..write }
        };
        Ok(several(writes.into_iter().map(with_tables).collect()))
    }

    /// `FROM t INSERT INTO a SELECT … INSERT INTO b SELECT …`
    pub fn multi_insert(&mut self) -> Result<Statement> {
        self.inserts().map(several)
    }

    fn inserts(&mut self) -> Result<Vec<Write>> {
        let source = self.sources()?;
        let mut writes = vec![self.insert_from(Some(&source))?];
        while self.sees("INSERT") {
            writes.push(self.insert_from(Some(&source))?);
        }
        Ok(writes)
    }

    fn inserted_rows(&mut self, source: Option<&Relation>) -> Result<Relation> {
        let Some(source) = source else { return self.query() };
        let rows = self.select(Some(source.clone()))?;
        self.organized(rows)
    }

    fn insert_from(&mut self, source: Option<&Relation>) -> Result<Write> {
        match self.insert_or_replace(source)? {
            (write, None) => Ok(write),
            _ => Err(self
                .unsupported("REPLACE WHERE behind WITH or FROM")
                .instead("WITH behind the condition")),
        }
    }

    /// With the condition of `REPLACE WHERE`.
    fn insert_or_replace(&mut self, source: Option<&Relation>) -> Result<(Write, Option<Expression>)> {
        self.expect("INSERT")?;
        let overwrite = self.take("OVERWRITE");
        if !overwrite {
            self.expect("INTO")?;
        }
        if overwrite
            && (self.sees_all(&["LOCAL", "DIRECTORY"]) || (self.sees("DIRECTORY") && !self.sees_query_at(1)))
        {
            return Ok((self.insert_directory(source)?, None));
        }
        if self.sees("TABLE") && !self.sees_query_at(1) {
            self.advance();
        }
        let table = self.identifier()?;
        let options = if self.sees_all(&["WITH", "("]) {
            self.advance();
            self.properties()?
        } else {
            Options::new()
        };
        let partition = if self.take("PARTITION") {
            self.in_brackets(|p| p.items(Self::partition_value))?
        } else {
            Vec::new()
        };
        if self.sees_all(&["IF", "NOT", "EXISTS"]) {
            return Err(self.unsupported("INSERT … IF NOT EXISTS"));
        }
        let by_name = self.take_all(&["BY", "NAME"]);
        if self.sees("REPLACE") && self.sees_any_at(1, &["USING", "ON"]) {
            return Err(self.unsupported("INSERT … REPLACE USING or ON").instead("REPLACE WHERE, and MERGE"));
        }
        let replaced = self.take_all(&["REPLACE", "WHERE"]).then(|| self.expression()).transpose()?;
        let columns =
            if !by_name && self.sees("(") && !self.sees_query_at(1) { self.name_list()? } else { Vec::new() };
        let input = self.inserted_rows(source)?;
        let target = WriteTarget::Insert(InsertTarget { table, columns, partition, by_name });
        let mode = if overwrite { SaveMode::Overwrite } else { SaveMode::Append };
        let (partition_by, sort_by) = Default::default();
        Ok((Write { input, target, format: None, mode, partition_by, sort_by, options }, replaced))
    }

    /// `d = '2020-01-01'`, or `d` whose values come with the rows.
    fn partition_value(&mut self) -> Result<(String, Option<Expression>)> {
        let name = self.name()?;
        Ok((name, if self.take("=") { Some(self.value(0)?) } else { None }))
    }

    fn insert_directory(&mut self, source: Option<&Relation>) -> Result<Write> {
        let local = self.take("LOCAL");
        self.expect("DIRECTORY")?;
        let mut path = if self.sees_string() { Some(self.string()?) } else { None };
        if !self.sees("USING") {
            return Err(self
                .unsupported("a directory of Hive")
                .instead("INSERT OVERWRITE DIRECTORY … USING parquet"));
        }
        self.advance();
        let format = Some(self.qualified_name()?.join("."));
        let mut options = Options::new();
        if self.take("OPTIONS") {
            options = self.properties()?;
        }
        path = path.or_else(|| options.remove("path"));
        let path = path.ok_or_else(|| self.unexpected_with("the directory's path is missing"))?;
        let path = if local && !path.contains(':') { format!("file:{path}") } else { path };
        let input = self.inserted_rows(source)?;
        Ok(Write {
            input,
            target: WriteTarget::Path(path),
            format,
            mode: SaveMode::Overwrite,
            partition_by: Vec::new(),
            sort_by: Vec::new(),
            options,
        })
    }
}

fn several(writes: Vec<Write>) -> Statement {
    match <[Write; 1]>::try_from(writes) {
        Ok([write]) => Statement::Write(write),
        Err(writes) => Statement::Several(writes.into_iter().map(Statement::Write).collect()),
    }
}
