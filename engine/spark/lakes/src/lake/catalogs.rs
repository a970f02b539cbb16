//! The catalogs that `spark.sql.catalog.NAME` and the settings below it configure.

use super::SparkFormat;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_common::hadoop;
use firesteel_lake::{CatalogAdapter, FileIO, LakeCatalog, LakeFormat, Properties};
use firesteel_sources::catalog::{Catalog, DEFAULT_CATALOG};
use firesteel_sources::files::scheme::check_not_mistaken_for_local;
use firesteel_spark_tree::Condition;
use std::sync::Arc;

/// Before a catalog's name.
pub const CATALOG: &str = "spark.sql.catalog.";

/// The format of this name, if it has catalogs and procedures of its own.
pub fn catalog_format(name: &str) -> Option<&'static dyn SparkFormat> {
    let formats: [&dyn SparkFormat; 2] = [&firesteel_iceberg::Iceberg, &firesteel_paimon::Paimon];
    formats.into_iter().find(|format| format.name().eq_ignore_ascii_case(name))
}

fn below<'s>(settings: &'s Properties, prefix: &str) -> impl Iterator<Item = (&'s str, &'s String)> {
    settings
        .range(prefix.to_owned()..)
        .map_while(move |(key, value)| Some((key.strip_prefix(prefix)?, value)))
}

/// Each with its name as the settings spell it. The class chooses the format: `org.apache.iceberg.spark.SparkCatalog`.
fn configured(settings: &Properties) -> impl Iterator<Item = (&str, &'static dyn SparkFormat)> {
    below(settings, CATALOG).filter(|(name, _)| !name.contains('.') && *name != DEFAULT_CATALOG).filter_map(
        |(name, class)| {
            Some((
                name,
                catalog_format(
                    class.trim().strip_prefix("org.apache.")?.strip_suffix(".spark.SparkCatalog")?,
                )?,
            ))
        },
    )
}

pub fn catalog_properties(settings: &Properties, name: &str) -> Properties {
    below(settings, &format!("{CATALOG}{name}."))
        .map(|(key, value)| (key.to_owned(), value.clone()))
        .collect()
}

/// `None` if there is no lake catalog of this name. Touches nothing.
pub fn catalog(
    settings: &Properties,
    name: &str,
    runtime: &Arc<RuntimeEnv>,
) -> Option<Result<Arc<dyn LakeCatalog>, Condition>> {
    let (name, format) = configured(settings).find(|(own, _)| own.eq_ignore_ascii_case(name))?;
    Some(open_catalog(format, settings, name, runtime))
}

pub fn open_catalog(
    format: &dyn SparkFormat,
    settings: &Properties,
    name: &str,
    runtime: &Arc<RuntimeEnv>,
) -> Result<Arc<dyn LakeCatalog>, Condition> {
    let mut properties = catalog_properties(settings, name);
    if format.name() == firesteel_iceberg::FORMAT {
        let is_of_hive =
            |name: &&str| *name == hadoop::USER || hadoop::has_effect(name) && !name.starts_with("fs.");
        for name in settings.keys().map(|key| hadoop::bare_name(key)).filter(is_of_hive) {
            let value = hadoop::setting(settings, name).unwrap_or_default();
            properties.entry(format!("hadoop.{name}")).or_insert_with(|| value.to_owned());
        }
    }

    // A relative path starts where the application was submitted.
    let absolute = |path: &str| {
        let qualified = hadoop::qualified(settings, path).filter(|_| path.contains(':'));
        let path = qualified.as_deref().unwrap_or(path);
        check_not_mistaken_for_local(path)
            .map_err(|error| Condition::new("INVALID_LOCATION", "42K05", error.to_string()))?;

        let relative = path.strip_prefix("file:").unwrap_or(path);
        match settings.get("firesteel.submit.workingDirectory") {
            Some(directory) if !relative.starts_with('/') && !path.contains("://") => {
                super::location(&format!("{directory}/{relative}"))
            }
            _ => super::location(path),
        }
    };

    if let Some(file) = properties
        .get("uri")
        .and_then(|uri| uri.strip_prefix("jdbc:sqlite:"))
        .filter(|file| !file.contains("memory"))
    {
        properties.insert("uri".to_owned(), format!("jdbc:sqlite:{}", absolute(file)?));
    }
    // That of a REST catalog may be a name.
    let is_path = !properties.get("uri").is_some_and(|uri| uri.starts_with("http"));
    if let Some(warehouse) = properties.get_mut("warehouse").filter(|path| is_path && !path.trim().is_empty())
    {
        *warehouse =
            hadoop::qualified(settings, warehouse.trim()).map_or_else(|| absolute(warehouse.trim()), Ok)?;
    }
    check_login(name, &properties)?;
    if let Some(warehouse) = properties.get("warehouse").filter(|_| is_path) {
        firesteel_sources::vended::apply_settings(name, &properties, warehouse);
    }
    format.catalog(name, properties, FileIO(Arc::clone(runtime)))
}

/// Requests must not be signed as somebody else than the settings name.
fn check_login(catalog: &str, properties: &Properties) -> Result<(), Condition> {
    let is_refused = |(key, class): &(&String, &String)| match key.as_str() {
        "client.factory" => !class.trim().ends_with(".AssumeRoleAwsClientFactory"),
        "client.credentials-provider" => !class.trim().ends_with(".DefaultCredentialsProvider"),
        _ => false,
    };
    match properties.iter().find(is_refused) {
        Some((key, _)) => Err(Condition::unsupported(format!("this class as {CATALOG}{catalog}.{key}"))
            .instead(
                "the application's own login, the catalog's s3.access-key-id, or client.assume-role.arn",
            )),
        None => Ok(()),
    }
}

/// Those of one format, for the statements that any catalog has.
pub fn catalogs(
    format: &dyn LakeFormat,
    settings: &Properties,
    runtime: &Arc<RuntimeEnv>,
) -> Vec<Arc<dyn Catalog>> {
    let adapter = |(name, _): (&str, _)| {
        Some(Arc::new(CatalogAdapter { name: name.to_owned(), catalog: catalog(settings, name, runtime)? })
            as _)
    };
    configured(settings).filter(|(_, own)| own.name() == format.name()).filter_map(adapter).collect()
}

/// Where names without a namespace are in this catalog; `None` if it is not of this format.
pub fn default_namespace(format: &dyn LakeFormat, settings: &Properties, catalog: &str) -> Option<String> {
    let (name, _) = configured(settings)
        .find(|(name, own)| name.eq_ignore_ascii_case(catalog) && own.name() == format.name())?;
    let own = ["default-namespace", "defaultDatabase"]
        .iter()
        .find_map(|key| settings.get(&format!("{CATALOG}{name}.{key}")));
    Some(own.map_or(format.rules().default_namespace, String::as_str).to_owned())
}
