//! What differs for the tables of a Hive Metastore or of Glue, and for all whose partitions are registered.

use super::commands::Arguments;
use super::partitions::{not_found, only_checks};
use super::{Definition, Table};
use crate::context::StatementContext;
use crate::errors::of_engine;
use firesteel_sources::catalog::{PARTITION_LIST, REGISTERED_PARTITIONS, TableMetadata, UNSUPPORTED};
use firesteel_sources::directory::committed_files;
use firesteel_sources::files::directories::is_directory;
use firesteel_sources::files::hive::Partition;
use firesteel_sources::files::listing::is_hidden;
use firesteel_sources::partitions::{
    CatalogPartition, Metastore, PartitionCatalog, PartitionFilter, PartitionValues, partition_name,
    partition_values,
};
use firesteel_sources::warehouse::{below, normalized};
use firesteel_spark_files::Location;
use firesteel_spark_files::place::{self, Address};
use firesteel_spark_tree::Condition;
use futures::TryStreamExt;
use std::collections::{BTreeMap, BTreeSet};

impl Table {
    pub fn metastore(&self) -> Option<(&dyn Metastore, &TableMetadata)> {
        let Definition::Stored(catalog, entry) = &self.definition else { return None };
        Some((catalog.metastore()?, entry))
    }

    pub fn is_in_metastore(&self) -> bool {
        self.metastore().is_some()
    }

    /// `None` if its partitions are its directories, or if it has none.
    pub fn registered_partitions(&self) -> Option<(&dyn PartitionCatalog, &TableMetadata)> {
        let Definition::Stored(catalog, entry) = &self.definition else { return None };
        let partitions: &dyn PartitionCatalog = match catalog.metastore() {
            Some(metastore) => self.property(REGISTERED_PARTITIONS).map(|_| metastore)?,
            None => self.property(PARTITION_LIST).and(catalog.warehouse())?,
        };
        Some((partitions, entry))
    }

    /// Fails for a table of a kind that only other engines read and write.
    pub fn check_supported(&self) -> Result<(), Condition> {
        let Some(why) = self.property(UNSUPPORTED) else { return Ok(()) };
        let message = format!(
            "`{}` cannot be read or written, because {why}; its own engine can copy it to a table STORED AS PARQUET",
            self.name
        );
        Err(Condition { message, ..Condition::unsupported("this kind of table") })
    }

    /// The partition columns as the names of directories spell them. Spark leaves text and Avro to Hive's writer.
    pub fn directory_columns(&self) -> Vec<String> {
        let is_by_hive = self.is_in_metastore()
            && self.is_hive_serde()
            && self.files().is_some_and(|files| ["hivetext", "avro"].contains(&files.format.as_str()));
        self.partition_by()
            .iter()
            .map(|name| if is_by_hive { name.to_lowercase() } else { name.clone() })
            .collect()
    }

    /// In the directory that a write to the table gives it.
    pub fn default_partition(&self, values: PartitionValues) -> CatalogPartition {
        let location = format!("{}/{}", self.location(), partition_name(&self.directory_columns(), &values));
        CatalogPartition { values, location, own_format: None }
    }
}

impl StatementContext<'_> {
    pub fn registered_partition(
        &self,
        table: &Table,
        values: PartitionValues,
    ) -> Result<Option<CatalogPartition>, Condition> {
        let Some((metastore, entry)) = table.registered_partitions() else { return Ok(None) };
        Ok(self.in_catalog(metastore.load_partitions(entry, &[values]))?.pop())
    }

    /// `ADD PARTITION` and `PARTITION … SET LOCATION`.
    pub(super) fn register_partition(
        &self,
        table: &Table,
        values: PartitionValues,
        arguments: &Arguments,
    ) -> Result<(), Condition> {
        let Some((metastore, entry)) = table.registered_partitions() else { return Ok(()) };
        let flag = |name: &str| arguments.get(name).is_some_and(|value| value == "true");
        self.check_no_transaction("ALTER")?;

        let mut partition = table.default_partition(values.clone());
        match arguments.get("location") {
            Some(path) if path.is_empty() || firesteel_common::gives_access(path) => {
                return Err(Condition::new(
                    "INVALID_LOCATION",
                    "42K05",
                    "a partition's LOCATION is empty, or has a password or a key",
                ));
            }
            Some(path) if !path.starts_with('/') && !path.contains(":/") => {
                partition.location = format!("{}/{path}", table.location())
            }
            Some(path) if table.is_in_metastore() => partition.location = self.location(path)?,
            Some(path) => {
                let given = normalized(&self.location(path)?);
                let inside = below(&given, &normalized(table.location()));
                partition.location =
                    inside.map_or(given.clone(), |name| format!("{}/{name}", table.location()));
            }
            None => {}
        }

        match (self.registered_partition(table, values)?, flag("moves")) {
            (None, false) if only_checks(arguments) => Ok(()),
            (None, false) => self.in_catalog(metastore.add_partitions(entry, &[partition])),
            (None, true) => Err(not_found(table)),
            (Some(_), true) => self.in_catalog(metastore.set_partition_location(entry, &partition)),
            // A script may run again over a warehouse, where Spark's would have begun without the table.
            (Some(_), false) if flag("if_exists") || !table.is_in_metastore() => Ok(()),
            (Some(_), false) => {
                let message = format!(
                    "this partition of `{}` already exists; ADD IF NOT EXISTS leaves it as it is",
                    table.name
                );
                Err(Condition::new("PARTITIONS_ALREADY_EXIST", "428FT", message))
            }
        }
    }

    /// `MSCK REPAIR`: registers the directories that have files, and drops the partitions that have no directory.
    pub fn recover_partitions(&self, table: &Table, adds: bool, drops: bool) -> Result<(), Condition> {
        let table = &self.with_partition_list(table)?;
        let Some((metastore, entry)) = table.registered_partitions() else { return Ok(()) };
        let registered =
            BTreeSet::from_iter(self.in_catalog(metastore.list_partitions(entry, &PartitionFilter::ALL))?);
        let mut found = self.partition_directories(table)?;

        if drops {
            let unseen: Vec<_> =
                registered.iter().filter(|values| !found.contains_key(*values)).cloned().collect();
            let mut gone = Vec::new();
            for partition in self.in_catalog(metastore.load_partitions(entry, &unseen))? {
                gone.extend((!self.has_directory(&partition.location)?).then_some(partition.values));
            }
            self.in_catalog(metastore.drop_partitions(entry, &gone, false))?;
        }

        found.retain(|values, _| adds && !registered.contains(values));
        let new = found.into_iter().map(|(values, location)| CatalogPartition {
            values,
            location,
            own_format: None,
        });
        self.in_catalog(metastore.add_partitions(entry, &Vec::from_iter(new)))
    }

    pub fn has_directory(&self, location: &str) -> Result<bool, Condition> {
        self.with_files(async |files| {
            let Location { store, root, .. } = files.location(location)?;
            Ok(is_directory(store.as_ref(), &root).await
                || place::exists(files.state, &Address::parse(location)?).await?)
        })
    }

    /// Those that have files, each with its location.
    pub fn partition_directories(
        &self,
        table: &Table,
    ) -> Result<BTreeMap<PartitionValues, String>, Condition> {
        let Location { store, root, .. } = self.with_files(async |files| files.location(table.location()))?;
        let files = self.wait(committed_files(&store, &root, || store.list(Some(&root)).try_collect()))?;

        let columns = table.partition_by();
        let is_of = |(name, column): (&&str, &String)| {
            !is_hidden(name)
                && !name.ends_with('=')
                && Partition::parse(name).is_some_and(|found| self.is_same_name(&found.column, column))
        };

        let mut found = BTreeMap::new();
        for file in files.map_err(|error| of_engine(&error.into()))? {
            let names: Vec<&str> = file.location.as_ref().split('/').skip(root.parts_count()).collect();
            if names.len() > columns.len() && names.iter().zip(columns).all(is_of) {
                let directory = names[..columns.len()].join("/");
                found.insert(partition_values(&directory), format!("{}/{directory}", table.location()));
            }
        }
        Ok(found)
    }
}
