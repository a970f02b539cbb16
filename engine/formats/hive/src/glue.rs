//! The AWS Glue Data Catalog: JSON over HTTP.

use crate::client::{BATCH, MetastoreClient, MetastoreError, Result, if_found};
use crate::model::{Database, Partition, Table};
use async_trait::async_trait;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_sources::aws::AwsClient;
use firesteel_sources::partitions::PartitionValues;
use serde::de::DeserializeOwned;
use serde_json::{Value, from_value, json};
use std::sync::Arc;
use std::time::Duration;

/// The fields of each object that may be sent back.
const DATABASE_INPUT: &str =
    "Name Description LocationUri Parameters CreateTableDefaultPermissions TargetDatabase FederatedDatabase";
const TABLE_INPUT: &str = "Name Description Owner LastAccessTime LastAnalyzedTime Retention StorageDescriptor PartitionKeys \
    ViewOriginalText ViewExpandedText TableType Parameters TargetTable";
const PARTITION_INPUT: &str = "Values LastAccessTime LastAnalyzedTime StorageDescriptor Parameters";

const RETRIES_MAX: u32 = 6;
const FIRST_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub struct Glue {
    pub endpoint: Option<String>,
    pub region: Option<String>,
    pub catalog_id: Option<String>,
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

/// A field that is null is as good as none.
fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, value| !value.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}

impl Glue {
    async fn call(&self, action: &str, mut request: Value) -> Result<Value> {
        let mut aws =
            AwsClient::of(&self.runtime).map_err(|error| MetastoreError::Refused(error.strip_backtrace()))?;
        aws.region = self.region.clone().unwrap_or(aws.region);
        let endpoint = self.endpoint.clone().unwrap_or_else(|| aws.endpoint("glue"));

        request["CatalogId"] = json!(self.catalog_id);
        remove_nulls(&mut request);
        let target = format!("AWSGlue.{action}");
        let headers = [("content-type", "application/x-amz-json-1.1"), ("x-amz-target", &target)];

        let mut retries = 0;
        loop {
            let failed = |why: String| format!("Glue at {endpoint} has failed {action}: {why}");
            let error = match aws.post("glue", &endpoint, &headers, request.to_string()).await {
                Err(error) => MetastoreError::Failed(failed(error.to_string())),
                Ok((status, body)) if status.is_success() => {
                    let mut answer =
                        Value::Object(serde_json::from_slice(if body.is_empty() { b"{}" } else { &body })?);
                    remove_nulls(&mut answer);
                    return Ok(answer);
                }
                Ok((status, body)) => {
                    let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
                    let code = answer["__type"]
                        .as_str()
                        .and_then(|code| code.rsplit('#').next())
                        .unwrap_or_default();
                    // Later lines may quote the request, with its token.
                    let said = answer["Message"]
                        .as_str()
                        .or(answer["message"].as_str())
                        .and_then(|said| said.lines().next());
                    let text = failed(format!("{status} {code} {}", said.unwrap_or_default()));
                    match code {
                        "EntityNotFoundException" => return Err(MetastoreError::NotFound(text)),
                        "AlreadyExistsException" => return Err(MetastoreError::Exists(text)),
                        "ConcurrentModificationException" => return Err(MetastoreError::Conflict),
                        "ThrottlingException" => MetastoreError::Refused(text),
                        _ if status.is_server_error() || code == "OperationTimeoutException" => {
                            MetastoreError::Failed(text)
                        }
                        _ => return Err(MetastoreError::Refused(text)),
                    }
                }
            };

            let may_repeat = action.contains("Get") || matches!(error, MetastoreError::Refused(_));
            if !may_repeat || retries == RETRIES_MAX {
                return Err(error);
            }
            tokio::time::sleep(FIRST_PAUSE * (1 << retries)).await;
            retries += 1;
        }
    }

    /// One field of the items of all pages.
    async fn list<T: DeserializeOwned>(
        &self,
        action: &str,
        mut request: Value,
        list: &str,
        field: &str,
    ) -> Result<Vec<T>> {
        let mut all = Vec::new();
        loop {
            let page = self.call(action, request.clone()).await?;
            for item in items(&page[list]) {
                all.push(T::deserialize(&item[field])?);
            }

            if page["NextToken"].as_str().is_none_or(str::is_empty) {
                return Ok(all);
            }
            request["NextToken"] = page["NextToken"].clone();
        }
    }

    /// A batch succeeds although some of its items fail.
    async fn call_batch(&self, action: &str, request: Value) -> Result<()> {
        let answer = self.call(action, request).await?;
        match items(&answer["Errors"])
            .iter()
            .find(|error| error["ErrorDetail"]["ErrorCode"] != "AlreadyExistsException")
        {
            Some(error) => Err(MetastoreError::Failed(format!("Glue has failed {action}: {error}"))),
            None => Ok(()),
        }
    }
}

#[async_trait]
impl MetastoreClient for Glue {
    fn manages_files(&self) -> bool {
        false
    }

    async fn databases(&self) -> Result<Vec<String>> {
        self.list("GetDatabases", json!({}), "DatabaseList", "Name").await
    }

    async fn database(&self, name: &str) -> Result<Option<Database>> {
        let answer = if_found(self.call("GetDatabase", json!({ "Name": name })).await)?;
        Ok(answer.map(|mut answer| from_value(answer["Database"].take())).transpose()?)
    }

    async fn create_database(&self, new: &Database) -> Result<()> {
        self.call("CreateDatabase", json!({ "DatabaseInput": input(new, DATABASE_INPUT) })).await.map(drop)
    }

    async fn alter_database(&self, new: &Database) -> Result<()> {
        let request = json!({ "Name": new.name, "DatabaseInput": input(new, DATABASE_INPUT) });
        self.call("UpdateDatabase", request).await.map(drop)
    }

    async fn drop_database(&self, name: &str) -> Result<()> {
        self.call("DeleteDatabase", json!({ "Name": name })).await.map(drop)
    }

    async fn tables(&self, database: &str) -> Result<Vec<String>> {
        self.list("GetTables", json!({ "DatabaseName": database }), "TableList", "Name").await
    }

    async fn table(&self, database: &str, name: &str) -> Result<Option<Table>> {
        let answer =
            if_found(self.call("GetTable", json!({ "DatabaseName": database, "Name": name })).await)?;
        Ok(answer.map(|mut answer| from_value(answer["Table"].take())).transpose()?)
    }

    async fn create_table(&self, new: &Table) -> Result<()> {
        let request = json!({ "DatabaseName": new.database_name, "TableInput": input(new, TABLE_INPUT) });
        self.call("CreateTable", request).await.map(drop)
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
        self.call("UpdateTable", request).await.map(drop)
    }

    async fn swap_table(&self, old: &Table, new: &Table, _: &str) -> Result<()> {
        self.alter_table(old, new).await
    }

    async fn drop_table(&self, table: &Table, _: bool) -> Result<()> {
        self.call("DeleteTable", json!({ "DatabaseName": table.database_name, "Name": table.name }))
            .await
            .map(drop)
    }

    async fn partition_values(&self, table: &Table) -> Result<Vec<PartitionValues>> {
        self.list(
            "GetPartitions",
            of_table(table, "ExcludeColumnSchema", true.into()),
            "Partitions",
            "Values",
        )
        .await
    }

    async fn partitions(&self, table: &Table, wanted: &[PartitionValues]) -> Result<Vec<Partition>> {
        let mut found = Vec::new();
        for batch in wanted.chunks(BATCH) {
            let mut keys: Value = batch.iter().map(|values| json!({ "Values": values })).collect();
            while !items(&keys).is_empty() {
                let mut answer =
                    self.call("BatchGetPartition", of_table(table, "PartitionsToGet", keys.clone())).await?;
                found.extend(from_value::<Vec<_>>(items(&answer["Partitions"]).into())?);

                if items(&answer["UnprocessedKeys"]).len() >= items(&keys).len() {
                    return Err(MetastoreError::Failed(
                        "Glue has returned none of the partitions; try again".to_owned(),
                    ));
                }
                keys = answer["UnprocessedKeys"].take();
            }
        }
        Ok(found)
    }

    async fn add_partitions(&self, table: &Table, new: &[Partition]) -> Result<()> {
        for batch in new.chunks(BATCH) {
            let inputs = batch.iter().map(|partition| input(partition, PARTITION_INPUT)).collect();
            self.call_batch("BatchCreatePartition", of_table(table, "PartitionInputList", inputs)).await?;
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
            )
            .await?;
        }
        Ok(())
    }

    async fn drop_partition(&self, table: &Table, values: &[String], _: bool) -> Result<()> {
        if_found(self.call("DeletePartition", of_table(table, "PartitionValues", json!(values))).await)
            .map(drop)
    }
}
