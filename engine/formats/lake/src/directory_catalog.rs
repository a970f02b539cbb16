//! A catalog that is a directory and needs no service: Iceberg's `type=hadoop`, and Paimon's `filesystem`.

use crate::catalog::{OWNER, full_name, no_namespace};
use crate::error::invalid;
use crate::{Definition, FileIO, LakeCatalog, LakeFormat, LakeTable, Location, Properties, Result};
use async_trait::async_trait;
use firesteel_types::Condition;
use futures::FutureExt;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Keeps a namespace without tables in an object store, which has no empty directories.
const MARKER: &str = "_namespace";

#[derive(Debug)]
pub struct DirectoryCatalog {
    pub name: String,
    pub format: &'static dyn LakeFormat,
    pub io: FileIO,
    pub warehouse: String,
    /// Ends the directory of a namespace. Without one, namespaces nest, and begin to exist with their first table.
    pub suffix: Option<&'static str>,
}

impl DirectoryCatalog {
    fn below(&self, directory: &str, name: &str) -> Result<String> {
        if ["", ".", ".."].contains(&name) || name.contains(['/', '\\']) || name.contains(char::is_control) {
            return Err(invalid(format!(
                "`{name}` cannot name a table or namespace of the catalog {}, which are directories",
                self.name
            )));
        }
        Ok(format!("{}/{name}", directory.trim_end_matches('/')))
    }

    fn directory(&self, namespace: &str) -> Result<String> {
        match self.suffix {
            Some(suffix) => Ok(self.below(&self.warehouse, namespace)? + suffix),
            None => namespace
                .split_terminator('.')
                .try_fold(self.warehouse.clone(), |above, level| self.below(&above, level)),
        }
    }

    /// The directories in one, each with whether it is a table.
    async fn entries(&self, directory: &str) -> Result<Vec<(String, bool)>> {
        let entry = async |name: String| {
            let below = format!("{directory}/{name}");
            let children = self.children(&below).await?;
            Ok(children.map(|children| (name, self.format.is_table(&children))))
        };
        let names = self.io.children(directory).await?.into_iter().filter(|name| !name.starts_with('.'));
        Ok(crate::all(names.map(|name| entry(name).boxed()).collect()).await?.into_iter().flatten().collect())
    }

    /// `None` if it is no directory.
    async fn children(&self, directory: &str) -> Result<Option<BTreeSet<String>>> {
        let location = Location::parse(directory)?;
        if location.is_local()
            && !tokio::fs::metadata(location.address()).await.is_ok_and(|found| found.is_dir())
        {
            return Ok(None);
        }
        Ok(Some(self.io.children(directory).await?).filter(|names| location.is_local() || !names.is_empty()))
    }

    fn no_properties(&self) -> Condition {
        Condition::unsupported(format!(
            "a property, comment or location of a namespace of the catalog {}, which is a directory,",
            self.name
        ))
    }
}

#[async_trait]
impl LakeCatalog for DirectoryCatalog {
    fn name(&self) -> &str {
        &self.name
    }

    fn format(&self) -> &'static dyn LakeFormat {
        self.format
    }

    async fn list_namespaces(&self) -> Result<Vec<String>> {
        let entries = self.entries(&self.warehouse).await?.into_iter().filter(|(_, is_table)| !is_table);
        let names = entries
            .filter_map(|(name, _)| name.strip_suffix(self.suffix.unwrap_or_default()).map(str::to_owned));
        Ok(names
            .chain(self.suffix.map(|_| "default".to_owned()))
            .collect::<BTreeSet<_>>()
            .into_iter()
            .collect())
    }

    async fn list_nested_namespaces(&self, parent: &str) -> Result<Vec<String>> {
        // Namespaces with a suffix, which are Paimon's, do not nest.
        if self.suffix.is_some() {
            return Ok(Vec::new());
        }
        let entries = self.entries(&self.directory(parent)?).await?.into_iter();
        Ok(entries.filter(|(_, is_table)| !is_table).map(|(name, _)| format!("{parent}.{name}")).collect())
    }

    async fn load_namespace(&self, namespace: &str) -> Result<Option<Properties>> {
        let directory = self.directory(namespace)?;
        let exists = self.suffix.is_some() && namespace == "default"
            || self.children(&directory).await?.is_some_and(|children| !self.format.is_table(&children));
        Ok(exists.then(|| [("location".to_owned(), directory)].into()))
    }

    async fn create_namespace(&self, namespace: &str, properties: Properties) -> Result<bool> {
        if properties.keys().any(|key| key != OWNER) {
            return Err(self.no_properties());
        }
        let directory = self.directory(namespace)?;
        if self.children(&directory).await?.is_some() || self.load_namespace(namespace).await?.is_some() {
            return Ok(false);
        }
        match Location::parse(&directory)?.is_local() {
            true => self.io.make_directory(&directory).await?,
            false => self.io.replace(&format!("{directory}/{MARKER}"), Vec::new()).await?,
        }
        Ok(true)
    }

    async fn update_namespace(&self, _: &str, _: Properties, _: Vec<String>) -> Result<()> {
        Err(self.no_properties())
    }

    async fn drop_namespace(&self, namespace: &str) -> Result<()> {
        let directory = self.directory(namespace)?;
        if namespace.is_empty() || self.io.children(&directory).await?.iter().any(|name| name != MARKER) {
            let message = format!("{directory} has other namespaces or files; remove them first");
            return Err(Condition::new("SCHEMA_NOT_EMPTY", "2BP01", message));
        }
        self.io.delete_tree(&directory).await
    }

    async fn list_tables(&self, namespace: &str) -> Result<Vec<String>> {
        let entries = self.entries(&self.directory(namespace)?).await?;
        Ok(entries.into_iter().filter_map(|(name, is_table)| is_table.then_some(name)).collect())
    }

    async fn load_table(&self, namespace: &str, name: &str) -> Result<Option<Arc<dyn LakeTable>>> {
        let Ok(location) = self.directory(namespace).and_then(|directory| self.below(&directory, name))
        else {
            return Ok(None);
        };
        self.format.open(&self.io, &location, &full_name(&self.name, namespace, name)).await
    }

    async fn stage_table(
        &self,
        namespace: &str,
        name: &str,
        definition: Definition,
        location: Option<&str>,
    ) -> Result<Arc<dyn LakeTable>> {
        let (directory, full_name) = (self.directory(namespace)?, full_name(&self.name, namespace, name));
        let own = self.below(&directory, name)?;
        if location
            .map(Location::parse)
            .transpose()?
            .is_some_and(|given| Ok(given.key()) != Location::parse(&own).map(|own| own.key()))
        {
            return Err(invalid(format!(
                "the catalog {} is a directory, so {full_name} can only lie in {own}; leave LOCATION out",
                self.name
            )));
        }
        if self.suffix.is_some() && self.load_namespace(namespace).await?.is_none() {
            return Err(no_namespace(&self.name, namespace));
        }
        // DROP TABLE deletes the directory, with all that is in it.
        let is_taken = self.entries(&own).await?.iter().any(|(_, is_table)| *is_table)
            || self.children(&directory).await?.is_some_and(|children| self.format.is_table(&children));
        if is_taken {
            return Err(invalid(format!(
                "{full_name} would contain other tables, or lie inside one; choose another name"
            )));
        }
        self.format.stage(&self.io, &own, &full_name, definition)
    }

    async fn rename_table(&self, _: (&str, &str), _: (&str, &str)) -> Result<()> {
        Err(Condition::unsupported(format!(
            "renaming a table of the catalog {}, which is a directory,",
            self.name
        ))
        .instead("CREATE TABLE … AS SELECT"))
    }

    async fn drop_table(&self, namespace: &str, name: &str, _purge: bool) -> Result<()> {
        self.io.delete_tree(&self.below(&self.directory(namespace)?, name)?).await
    }
}
