//! The AWS Glue Data Catalog: JSON over HTTP.

mod calls;
mod expression;

pub use expression::expression as glue_expression;

use crate::client::{BATCH, MetastoreClient, MetastoreError, Result, if_found};
use crate::model::{Database, Partition, Table};
use async_trait::async_trait;
use calls::{Outcome, is_passing};
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_retry::request_pauses;
use firesteel_sources::aws::AwsIdentity;
use firesteel_sources::partitions::{PartitionFilter, PartitionValues};
use futures::future::try_join_all;
use serde::de::DeserializeOwned;
use serde_json::{Value, from_value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The fields of each object that may be sent back.
const DATABASE_INPUT: &str =
    "Name Description LocationUri Parameters CreateTableDefaultPermissions TargetDatabase FederatedDatabase";
const TABLE_INPUT: &str = "Name Description Owner LastAccessTime LastAnalyzedTime Retention StorageDescriptor PartitionKeys \
    ViewOriginalText ViewExpandedText TableType Parameters TargetTable";
const PARTITION_INPUT: &str = "Values LastAccessTime LastAnalyzedTime StorageDescriptor Parameters";

/// Glue's limits for one call.
const LISTED_MAX: usize = 1000;
const DELETED_MAX: usize = 25;
/// A listing of more than a page is read in so many parts at once.
const SEGMENTS: usize = 4;
const BATCH_RETRIES_MAX: usize = 4;

#[derive(Debug)]
pub struct Glue {
    pub endpoint: Option<String>,
    pub region: Option<String>,
    pub catalog_id: Option<String>,
    pub identity: AwsIdentity,
    pub runtime: Arc<RuntimeEnv>,
}

fn input(object: impl serde::Serialize, fields: &str) -> Value {
    let object = json!(object);
    fields.split(' ').filter_map(|name| Some((name, object.get(name)?.clone()))).collect()
}

fn of_table(table: &Table, field: &str, value: Value) -> Value {
    json!({ "DatabaseName": table.database_name, "TableName": table.name, field: value })
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Whether the stored table is the one that was sent. Glue adds parameters of its own.
fn is_as_sent(stored: &Table, sent: &Table) -> bool {
    let columns = |table: &Table| {
        let all = table.storage_descriptor.columns.iter().chain(&table.partition_keys);
        Vec::from_iter(all.map(|column| (column.name.to_lowercase(), column.data_type.clone())))
    };
    stored.storage_descriptor.location == sent.storage_descriptor.location
        && columns(stored) == columns(sent)
        && stored.view_original_text == sent.view_original_text
        && sent.parameters.iter().all(|(key, value)| stored.parameter(key) == Some(value))
}

impl Glue {
    /// The items of all pages from this request's on.
    async fn pages(&self, action: &str, mut request: Value, list: &str) -> Result<Vec<Value>> {
        let mut all = Vec::new();
        loop {
            let mut page = self.call(action, request.clone()).await?;
            if let Value::Array(items) = page[list].take() {
                all.extend(items);
            }

            if page["NextToken"].as_str().is_none_or(str::is_empty) {
                return Ok(all);
            }
            request["NextToken"] = page["NextToken"].take();
        }
    }

    async fn names(&self, action: &str, request: Value, list: &str) -> Result<Vec<String>> {
        field_of(self.pages(action, request, list).await?, "Name")
    }

    async fn listed_partitions(
        &self,
        table: &Table,
        expression: Option<&str>,
        with_columns: bool,
    ) -> Result<Vec<Value>> {
        let mut request = of_table(table, "MaxResults", LISTED_MAX.into());
        request["ExcludeColumnSchema"] = (!with_columns).into();
        request["Expression"] = expression.into();

        let mut first = self.call("GetPartitions", request.clone()).await?;
        let listed = items(&first["Partitions"]).to_vec();
        if first["NextToken"].as_str().is_none_or(str::is_empty) {
            return Ok(listed);
        }
        // A page with few partitions is one of a search that goes on.
        if expression.is_some() && listed.len() < BATCH {
            request["NextToken"] = first["NextToken"].take();
            return Ok([listed, self.pages("GetPartitions", request, "Partitions").await?].concat());
        }

        let segment = |number: usize| {
            let mut request = request.clone();
            request["Segment"] = json!({ "SegmentNumber": number, "TotalSegments": SEGMENTS });
            self.pages("GetPartitions", request, "Partitions")
        };
        Ok(try_join_all((0..SEGMENTS).map(segment)).await?.concat())
    }

    /// A batch succeeds although some of its items fail. `done` is the code of those that need nothing more.
    async fn call_batch(&self, action: &str, request: Value, done: &str) -> Result<()> {
        let mut pauses = request_pauses(BATCH_RETRIES_MAX);
        loop {
            let answer = self.call(action, request.clone()).await?;
            let code =
                |error: &Value| error["ErrorDetail"]["ErrorCode"].as_str().unwrap_or_default().to_owned();
            let Some(error) = items(&answer["Errors"]).iter().find(|error| code(error) != done) else {
                return Ok(());
            };

            let text = format!("Glue has failed {action}: {error}");
            if code(error).starts_with("AccessDenied") {
                return Err(MetastoreError::Denied(text));
            }
            let Some(pause) = pauses.next().filter(|_| is_passing(&code(error))) else {
                return Err(MetastoreError::Failed(text));
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// A write that is repeated may find its own first attempt.
    async fn write_table(&self, action: &str, request: Value, new: &Table) -> Result<()> {
        match self.attempts(action, request).await {
            Outcome { answer: Err(error), was_repeated: true } => {
                match self.table(&new.database_name, &new.name).await {
                    Ok(Some(stored)) if is_as_sent(&stored, new) => Ok(()),
                    // Others may have changed it since, so nobody can tell.
                    _ => Err(MetastoreError::Failed(error.to_string())),
                }
            }
            outcome => outcome.answer.map(drop),
        }
    }

    async fn delete(&self, action: &str, request: Value) -> Result<()> {
        match self.attempts(action, request).await {
            Outcome { answer: Err(MetastoreError::NotFound(_)), was_repeated: true } => Ok(()),
            Outcome { answer: Err(error), was_repeated: true } => {
                Err(MetastoreError::Failed(error.to_string()))
            }
            outcome => outcome.answer.map(drop),
        }
    }

    async fn partitions_by_values(&self, table: &Table, wanted: &[PartitionValues]) -> Result<Vec<Value>> {
        let mut found = Vec::new();
        for batch in wanted.chunks(LISTED_MAX) {
            let mut keys: Value = batch.iter().map(|values| json!({ "Values": values })).collect();
            let mut pauses = request_pauses(BATCH_RETRIES_MAX);
            while !items(&keys).is_empty() {
                let mut answer =
                    self.call("BatchGetPartition", of_table(table, "PartitionsToGet", keys.clone())).await?;
                found.extend_from_slice(items(&answer["Partitions"]));

                if items(&answer["UnprocessedKeys"]).len() >= items(&keys).len() {
                    let Some(pause) = pauses.next() else {
                        return Err(MetastoreError::Failed(
                            "Glue has returned none of the partitions; try again".to_owned(),
                        ));
                    };
                    tokio::time::sleep(pause).await;
                }
                keys = answer["UnprocessedKeys"].take();
            }
        }
        Ok(found)
    }
}

fn field_of<T: DeserializeOwned>(objects: Vec<Value>, field: &str) -> Result<Vec<T>> {
    objects.iter().map(|object| Ok(T::deserialize(&object[field])?)).collect()
}

#[async_trait]
impl MetastoreClient for Glue {
    fn manages_files(&self) -> bool {
        false
    }

    async fn databases(&self) -> Result<Vec<String>> {
        self.names("GetDatabases", json!({}), "DatabaseList").await
    }

    async fn database(&self, name: &str) -> Result<Option<Database>> {
        let answer = if_found(self.call("GetDatabase", json!({ "Name": name })).await)?;
        let found = answer.map(|mut answer| from_value(answer["Database"].take())).transpose()?;
        Ok(found.map(|found| Database { name: name.to_owned(), ..found }))
    }

    async fn create_database(&self, new: &Database) -> Result<()> {
        match self.attempts("CreateDatabase", json!({ "DatabaseInput": input(new, DATABASE_INPUT) })).await {
            Outcome { answer: Err(MetastoreError::Exists(_)), was_repeated: true } => Ok(()),
            outcome => outcome.answer.map(drop),
        }
    }

    async fn alter_database(&self, new: &Database) -> Result<()> {
        let request = json!({ "Name": new.name, "DatabaseInput": input(new, DATABASE_INPUT) });
        self.call("UpdateDatabase", request).await.map(drop)
    }

    async fn drop_database(&self, name: &str) -> Result<()> {
        self.delete("DeleteDatabase", json!({ "Name": name })).await
    }

    async fn tables(&self, database: &str) -> Result<Vec<String>> {
        self.names("GetTables", json!({ "DatabaseName": database }), "TableList").await
    }

    async fn table(&self, database: &str, name: &str) -> Result<Option<Table>> {
        let answer =
            if_found(self.call("GetTable", json!({ "DatabaseName": database, "Name": name })).await)?;
        let found = answer.map(|mut answer| from_value(answer["Table"].take())).transpose()?;
        // Behind a resource link of Lake Formation the answer has the owner's names, by which this account finds nothing.
        Ok(found.map(|found| Table { database_name: database.to_owned(), name: name.to_owned(), ..found }))
    }

    async fn create_table(&self, new: &Table) -> Result<()> {
        let request = json!({ "DatabaseName": new.database_name, "TableInput": input(new, TABLE_INPUT) });
        self.write_table("CreateTable", request, new).await
    }

    async fn alter_table(&self, old: &Table, new: &Table) -> Result<()> {
        if (&old.database_name, &old.name) != (&new.database_name, &new.name) {
            return Err(MetastoreError::Refused(
                "Glue renames no table; use CREATE TABLE … AS SELECT".to_owned(),
            ));
        }

        let request = json!({
            "DatabaseName": new.database_name,
            "TableInput": input(new, TABLE_INPUT),
            "VersionId": old.other.get("VersionId"),
            "SkipArchive": new.is_iceberg(),
        });
        self.write_table("UpdateTable", request, new).await
    }

    async fn swap_table(&self, old: &Table, new: &Table, _: &str) -> Result<()> {
        self.alter_table(old, new).await
    }

    async fn drop_table(&self, table: &Table, _: bool) -> Result<()> {
        self.delete("DeleteTable", json!({ "DatabaseName": table.database_name, "Name": table.name })).await
    }

    async fn partition_values(
        &self,
        table: &Table,
        filter: &PartitionFilter,
    ) -> Result<Vec<PartitionValues>> {
        let expression = glue_expression(filter, &table.partition_keys);
        let listed = match self.listed_partitions(table, expression.as_deref(), false).await {
            // Its parser has reserved words, and it fails at a value that is not of its column's type.
            Err(MetastoreError::Refused(why)) if expression.is_some() && why.contains("Invalid") => {
                self.listed_partitions(table, None, false).await?
            }
            listed => listed?,
        };
        field_of(listed, "Values")
    }

    async fn partitions(&self, table: &Table, wanted: &[PartitionValues]) -> Result<Vec<Partition>> {
        let found = match self.partitions_by_values(table, wanted).await {
            // Spark reads a table with the right GetPartitions alone.
            Err(MetastoreError::Denied(_)) => self.listed_partitions(table, None, true).await?,
            found => found?,
        };

        let mut wanted = BTreeSet::from_iter(wanted);
        let mut found: Vec<Partition> = from_value(found.into())?;
        found.retain(|partition| wanted.remove(&partition.values));
        Ok(found)
    }

    async fn add_partitions(&self, table: &Table, new: &[Partition]) -> Result<()> {
        for batch in new.chunks(BATCH) {
            let inputs = batch.iter().map(|partition| input(partition, PARTITION_INPUT)).collect();
            self.call_batch(
                "BatchCreatePartition",
                of_table(table, "PartitionInputList", inputs),
                "AlreadyExistsException",
            )
            .await?;
        }
        Ok(())
    }

    async fn alter_partitions(&self, table: &Table, new: &[Partition]) -> Result<()> {
        let entry = |new: &Partition| {
            let fields = input(new, PARTITION_INPUT);
            json!({ "PartitionValueList": new.values, "PartitionInput": fields })
        };
        for batch in new.chunks(BATCH) {
            self.call_batch(
                "BatchUpdatePartition",
                of_table(table, "Entries", batch.iter().map(entry).collect()),
                "EntityNotFoundException",
            )
            .await?;
        }
        Ok(())
    }

    async fn drop_partitions(&self, table: &Table, dropped: &[PartitionValues], _: bool) -> Result<()> {
        let mut is_batch_allowed = true;
        for batch in dropped.chunks(DELETED_MAX) {
            // A policy may have only one of the two rights.
            if is_batch_allowed {
                let keys = batch.iter().map(|values| json!({ "Values": values })).collect();
                let request = of_table(table, "PartitionsToDelete", keys);
                match self.call_batch("BatchDeletePartition", request, "EntityNotFoundException").await {
                    Err(MetastoreError::Denied(_)) => is_batch_allowed = false,
                    deleted => deleted?,
                }
            }
            for values in batch.iter().filter(|_| !is_batch_allowed) {
                if_found(
                    self.call("DeletePartition", of_table(table, "PartitionValues", json!(values))).await,
                )?;
            }
        }
        Ok(())
    }
}
