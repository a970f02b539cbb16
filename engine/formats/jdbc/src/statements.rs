//! A script's own connection and statements, for the stand-in of `java.sql.DriverManager`.

use crate::JdbcOptions;
use crate::client::Connection;
use crate::error::Result;
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Debug, Default, Serialize)]
pub struct StatementResult {
    /// Empty unless it is a query.
    pub columns: Vec<String>,
    pub rows: Vec<Vec<Option<String>>>,
    pub count: u64,
}

pub struct ScriptConnection(Connection);

impl ScriptConnection {
    pub async fn open(
        mut options: BTreeMap<String, String>,
        settings: &BTreeMap<String, String>,
    ) -> Result<Self> {
        options.insert("query".to_owned(), String::new());
        let endpoint = JdbcOptions::parse(&options, settings)?.endpoint;

        endpoint.connect().await.map(Self)
    }

    /// SQL and the values of its text parameters take turns in `parts`.
    pub async fn run(&mut self, parts: &[String]) -> Result<StatementResult> {
        let dialect = self.0.dialect();
        let part =
            |(index, part): (usize, &String)| if index % 2 == 0 { part.clone() } else { dialect.text(part) };
        let sql: String = parts.iter().enumerate().map(part).collect();
        self.0.run_verbatim(&sql).await
    }
}
