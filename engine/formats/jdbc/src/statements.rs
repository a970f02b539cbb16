//! A script's own connection and statements, for the stand-in of `java.sql.DriverManager`.

use crate::client::Connection;
use crate::error::{Result, unsupported};
use crate::{Dialect, Endpoint, JdbcOptions};
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Debug, Default, Serialize)]
pub struct StatementResult {
    /// Empty unless it is a query.
    pub columns: Vec<String>,
    pub rows: Vec<Vec<Option<String>>>,
    pub count: u64,
}

pub struct ScriptConnection {
    client: Connection,
    endpoint: Endpoint,
}

impl ScriptConnection {
    pub async fn open(
        mut options: BTreeMap<String, String>,
        settings: &BTreeMap<String, String>,
    ) -> Result<Self> {
        options.insert("query".to_owned(), String::new());
        let mut endpoint = JdbcOptions::parse(&options, settings)?.endpoint;

        // As pgJDBC does. After a SET, a pooler would hand the path to other clients, and not keep it for this one.
        let search_path = endpoint.search_path.take().filter(|_| endpoint.dialect == Dialect::Postgres);
        if let Some(path) = &search_path {
            let path = path.replace('\\', "\\\\").replace(char::is_whitespace, "\\ ");
            *endpoint.session.startup_options.get_or_insert_default() += &format!(" -c search_path={path}");
        }

        endpoint.make_session_read_only();
        let mut client = endpoint.connect().await?;
        let is_set = "SELECT count(*) FROM pg_settings WHERE name = 'search_path' AND source = 'client'";
        if search_path.is_some() && client.number(is_set).await? == 0 {
            return Err(unsupported(
                "currentSchema for DriverManager behind a pooler",
                "name each table's schema",
            ));
        }
        client.use_session().await?;
        Ok(Self { client, endpoint })
    }

    /// SQL and the values of its text parameters take turns in `parts`.
    pub async fn run(&mut self, parts: &[String]) -> Result<StatementResult> {
        let dialect = self.client.dialect();
        let part =
            |(index, part): (usize, &String)| if index % 2 == 0 { part.clone() } else { dialect.text(part) };
        let sql: String = parts.iter().enumerate().map(part).collect();
        self.endpoint.check_stays_read_only(&sql)?;
        self.client.run_verbatim(&sql).await
    }
}
