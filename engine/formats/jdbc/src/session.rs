//! The JDBC drivers' properties that choose a server and set up its session. Pure.

use crate::Dialect;
use crate::error::{Result, invalid, unsupported};
use crate::options::Properties;
use firesteel_sources::columnar::Zone;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionOptions {
    /// The option `readOnly`. Only if it says `false` may a `query` change tables.
    pub read_only: Option<bool>,
    /// PostgreSQL's `options`, such as `-c search_path=sandbox`.
    pub startup_options: Option<String>,
    /// PostgreSQL's `targetServerType`, in the order of preference.
    pub server_types: Vec<ServerType>,
    pub requires_channel_binding: bool,
    /// What a connection to MySQL runs first.
    pub statements: Vec<String>,
    /// The machine's zone. MySQL's `TIME` is meant in it, whatever the connection's is.
    pub machine_zone: String,
    /// MySQL's `connectionTimeZone=SERVER`: times without a zone are meant in that of the server's session.
    pub asks_for_zone: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServerType {
    Any,
    Primary,
    Secondary,
}

impl SessionOptions {
    /// `time_zone` is that of times without a zone, which MySQL's properties may change.
    pub fn parse(
        url: &str,
        dialect: Dialect,
        time_zone: &mut String,
        properties: &mut Properties,
    ) -> Result<Self> {
        let mut session = Self { read_only: properties.flag("readOnly")?, ..Self::default() };
        match dialect {
            Dialect::Postgres => {
                session.startup_options = properties.take("options");
                session.server_types =
                    server_types(properties.take("targetServerType").as_deref().unwrap_or("any"))?;
                session.requires_channel_binding = properties
                    .take("channelBinding")
                    .is_some_and(|mode| mode.eq_ignore_ascii_case("require"));
            }
            Dialect::MySql => {
                session.machine_zone.clone_from(time_zone);
                let is_mariadb = url.trim().to_lowercase().starts_with("jdbc:mariadb:");
                let zone = session
                    .mysql_zone(is_mariadb, time_zone, properties)?
                    .map(|zone| format!("SET time_zone = {}", dialect.text(&zone)));
                let collation = properties
                    .take("connectionCollation")
                    .map(|name| format!("SET collation_connection = {}", dialect.text(&name)));
                let variables = properties.take("sessionVariables").and_then(|list| set_variables(&list));
                session.statements =
                    [zone, collation, variables, properties.take("initSql")].into_iter().flatten().collect();
            }
            Dialect::Sqlite => {}
        }
        Ok(session)
    }

    /// Returns the zone that the server's session is to get, if any.
    fn mysql_zone(
        &mut self,
        is_mariadb: bool,
        time_zone: &mut String,
        properties: &mut Properties,
    ) -> Result<Option<String>> {
        // Only MariaDB's driver has `timezone`, and it converts no instants unless it is asked to.
        let short = properties.take("timezone").filter(|zone| is_mariadb && !zone.starts_with("disable"));
        let is_forced = properties.flag("forceConnectionTimeZoneToSession")?.unwrap_or(short.is_some());
        let preserves_instants = properties.flag("preserveInstants")?.unwrap_or(!is_mariadb);

        let given = properties.take("connectionTimeZone").or(properties.take("serverTimezone")).or(short);
        if given.as_ref().is_some_and(|name| name.eq_ignore_ascii_case("server")) {
            self.asks_for_zone = preserves_instants;
            return Ok(None);
        }

        let name = given.filter(|name| !["local", "auto", ""].contains(&name.to_lowercase().as_str()));
        // In a URL, a plus that is not escaped is a blank.
        let name = name.map_or_else(|| time_zone.clone(), |name| name.replace(' ', "+"));
        if name == *time_zone && !is_forced {
            return Ok(None);
        }

        let zone = Zone::find(&name).ok_or_else(|| {
            unsupported(format!("connectionTimeZone={name}"), "name a zone such as Asia/Shanghai")
        })?;
        if preserves_instants {
            *time_zone = name;
        }
        Ok(is_forced.then(|| match zone {
            Zone::Region(region) => region.to_string(),
            Zone::Fixed(seconds) => {
                let sign = if seconds < 0 { '-' } else { '+' };
                format!("{sign}{:02}:{:02}", seconds.abs() / 3600, seconds.abs() / 60 % 60)
            }
        }))
    }
}

fn server_types(given: &str) -> Result<Vec<ServerType>> {
    Ok(match given.to_lowercase().as_str() {
        "any" => vec![ServerType::Any],
        "primary" | "master" => vec![ServerType::Primary],
        "secondary" | "slave" => vec![ServerType::Secondary],
        "preferprimary" => vec![ServerType::Primary, ServerType::Any],
        "prefersecondary" | "preferslave" => vec![ServerType::Secondary, ServerType::Any],
        _ => {
            return Err(invalid(format!(
                "targetServerType is {given:?}; use any, primary, secondary, preferPrimary or preferSecondary"
            )));
        }
    })
}

/// Outside of quotes, a semicolon separates assignments as a comma does.
fn set_variables(list: &str) -> Option<String> {
    let mut quote = None;
    let assignments = list.split(|letter| {
        match quote {
            None if letter == '\'' || letter == '"' => quote = Some(letter),
            Some(open) if open == letter => quote = None,
            _ => {}
        }
        letter == ';' && quote.is_none()
    });

    let assignments = Vec::from_iter(assignments.filter(|one| !one.trim().is_empty()));
    (!assignments.is_empty()).then(|| format!("SET {}", assignments.join(", ")))
}
