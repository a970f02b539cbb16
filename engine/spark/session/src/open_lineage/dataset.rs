//! Datasets by OpenLineage's naming rules, so that other producers' events meet ours.

use super::facets;
use crate::catalog::Table;
use crate::context::StatementContext;
use firesteel_spark_tree::{DataType, Field, Options};
use serde_json::{Value, json};

pub struct Dataset {
    namespace: String,
    name: String,
    fields: Vec<Field>,
    /// Its catalog and its name there.
    table: Option<(String, String)>,
}

impl Dataset {
    /// `None` for a view, whose own tables count.
    pub fn of_table(table: &Table) -> Option<Self> {
        let files = table.files()?;
        let catalog = table.catalog_name()?.to_owned();
        let full_name = format!("{}.{}", table.database.as_deref()?, table.name);
        let (namespace, name) = on_server(|key| files.options.get(key).map(String::as_str))
            .or_else(|| at_location(&files.location))
            .unwrap_or_else(|| (catalog.clone(), full_name.clone()));
        Some(Self { namespace, name, fields: table.schema.clone(), table: Some((catalog, full_name)) })
    }

    pub fn of_source(
        cx: &StatementContext<'_>,
        paths: &[String],
        options: &Options,
        fields: &[Field],
    ) -> Vec<Self> {
        let located =
            paths.iter().chain(options.get("path")).filter_map(|path| at_location(&cx.location(path).ok()?));
        let names = located.chain(on_server(|key| options.get(key).map(String::as_str)));
        names
            .map(|(namespace, name)| Self { namespace, name, fields: fields.to_vec(), table: None })
            .collect()
    }

    pub fn id(&self) -> (&str, &str) {
        (&self.namespace, &self.name)
    }

    pub fn short_name(&self) -> String {
        self.name.rsplit('/').next().unwrap_or_default().to_owned()
    }

    pub fn to_json(&self, change: Option<&str>) -> Value {
        let schema = (!self.fields.is_empty()).then(|| json!({"fields": schema_fields(&self.fields)}));
        let source = json!({"name": self.namespace, "uri": self.namespace});
        let symlinks = self.table.as_ref().map(
            |(catalog, name)| json!({"identifiers": [{"namespace": catalog, "name": name, "type": "TABLE"}]}),
        );
        let change = change.map(|change| json!({"lifecycleStateChange": change}));
        let facets = facets([
            ("schema", "1-1-1/SchemaDatasetFacet", schema),
            ("dataSource", "1-0-1/DatasourceDatasetFacet", Some(source)),
            ("symlinks", "1-0-1/SymlinksDatasetFacet", symlinks),
            ("lifecycleStateChange", "1-0-1/LifecycleStateChangeDatasetFacet", change),
        ]);
        json!({"namespace": self.namespace, "name": self.name, "facets": facets})
    }
}

fn schema_fields(fields: &[Field]) -> Vec<Value> {
    let described = |field: &Field| {
        let mut entry = json!({"name": field.name, "type": field.data_type.type_name()});
        if let Some(comment) = field.comment() {
            entry["description"] = comment.into();
        }
        if let DataType::Struct(inner) = &field.data_type {
            entry["fields"] = schema_fields(inner).into();
        }
        entry
    };
    fields.iter().map(described).collect()
}

/// The namespace and the name of a path or a URL.
fn at_location(location: &str) -> Option<(String, String)> {
    let location = location.trim_end_matches('/');
    let local = location.strip_prefix("file:").unwrap_or(location);
    if local.starts_with('/') {
        return Some(("file".to_owned(), format!("/{}", local.trim_start_matches('/'))));
    }

    let (scheme, rest) = location.split_once("://")?;
    let (authority, path) = rest.split('?').next()?.split_once('/').unwrap_or((rest, ""));
    // Azure has the container before the `@`. Anything else there is a login.
    let is_azure = scheme.starts_with("abfs") || scheme.starts_with("wasb");
    let authority = if is_azure { authority } else { authority.rsplit('@').next()? };
    Some(match scheme {
        "s3a" | "s3n" => (format!("s3://{authority}"), path.to_owned()),
        "hdfs" | "viewfs" => (format!("{scheme}://{authority}"), format!("/{path}")),
        _ => (format!("{scheme}://{authority}"), path.to_owned()),
    })
}

/// The same for a database's table or a topic.
fn on_server<'a>(option: impl Fn(&str) -> Option<&'a str>) -> Option<(String, String)> {
    if let Some(servers) = option("kafka.bootstrap.servers") {
        let topic = option("topic").or(option("subscribe"))?;
        return Some((format!("kafka://{}", servers.split(',').next()?.trim()), topic.to_owned()));
    }

    let table = option("dbtable").filter(|table| !table.contains('('))?;
    let JdbcPlace { kind, host, database } = JdbcPlace::of(option("url")?)?;
    let (scheme, port) = match kind {
        "postgresql" => ("postgres", ":5432"),
        "mysql" | "mariadb" => (kind, ":3306"),
        "oracle" => (kind, ":1521"),
        "sqlserver" => (kind, ":1433"),
        _ => (kind, ""),
    };
    let name = match (kind, table.contains('.')) {
        ("postgresql", false) => format!("{database}.public.{table}"),
        ("mysql" | "mariadb", true) => table.to_owned(),
        _ if database.is_empty() => table.to_owned(),
        _ => format!("{database}.{table}"),
    };
    Some((format!("{scheme}://{host}{}", if host.contains(':') { "" } else { port }), name))
}

/// The parts of a JDBC URL that name a database. Each driver has its own syntax for logins, so only plain words are taken.
struct JdbcPlace<'a> {
    kind: &'a str,
    /// With its port.
    host: &'a str,
    database: &'a str,
}

impl<'a> JdbcPlace<'a> {
    fn of(url: &'a str) -> Option<Self> {
        let word = |text: &'a str| {
            text.split(|c: char| !c.is_alphanumeric() && !"_-.".contains(c)).next().unwrap_or_default()
        };
        let url = url.trim().strip_prefix("jdbc:")?;
        let kind = word(url);
        let rest = match kind {
            "oracle" => url.rsplit_once('@')?.1.rsplit("//").next()?,
            _ => url.split_once("://")?.1,
        };
        let (authority, rest) = rest.split_at(rest.find(['/', '?', ';']).unwrap_or(rest.len()));
        let authority = authority.rsplit('@').next()?;

        let host = word(authority);
        let port =
            authority[host.len()..].strip_prefix(':').map(word).filter(|port| port.parse::<u16>().is_ok());
        let (host, after_port) = authority.split_at(host.len() + port.map_or(0, |port| 1 + port.len()));
        let property = rest.split(['/', '?', ';', ',', '&']).find_map(|pair| {
            let (name, value) = pair.split_once('=')?;
            ["database", "databasename"].contains(&name.to_lowercase().as_str()).then_some(value)
        });
        let in_path = rest.strip_prefix('/').filter(|path| !path[word(path).len()..].starts_with('='));
        // Oracle's older form is HOST:PORT:SID.
        let sid = after_port.strip_prefix(':').filter(|_| kind == "oracle");
        let database = word(property.or(in_path).or(sid).unwrap_or_default());
        (!host.is_empty()).then_some(Self { kind, host, database })
    }
}
