//! Iceberg's REST catalog. The server applies a commit's updates, if its requirements hold.

use super::Identifier;
use super::rest_client::{RestClient, encoded};
use crate::Iceberg;
use crate::commit::TableCommit;
use crate::metadata::{FORMAT_VERSION, LAST_ADDED, MAIN, TableMetadata, TableUpdate, unsorted};
use crate::table::{IcebergTable, TableOperations};
use async_trait::async_trait;
use firesteel_lake::catalog::{children_of, full_name, no_namespace};
use firesteel_lake::error::{storage, table_exists};
use firesteel_lake::{Attempt, Definition, FileIO, LakeCatalog, LakeFormat, LakeTable, Properties, Result};
use firesteel_sources::aws::AwsClient;
use firesteel_types::Condition;
use http::{Method, StatusCode};
use serde_json::{Value, json};
use std::sync::Arc;

#[derive(Debug, Clone)]
pub struct RestCatalog {
    client: RestClient,
    io: FileIO,
}

fn levels(namespace: &str) -> Vec<&str> {
    namespace.split_terminator('.').collect()
}

fn namespace_path(namespace: &str) -> String {
    format!("namespaces/{}", encoded(&levels(namespace).join("\u{1f}")))
}

fn table_path(namespace: &str, name: &str) -> String {
    format!("{}/tables/{}", namespace_path(namespace), encoded(name))
}

fn identifier(namespace: &str, name: &str) -> Value {
    json!({ "namespace": levels(namespace), "name": name })
}

/// What has to be as it was read for the updates to count.
fn requirements(TableCommit { table, updates }: &TableCommit<'_>) -> Vec<Value> {
    if !table.exists() {
        return vec![json!({ "type": "assert-create" })];
    }
    let metadata = &table.metadata;
    let reference = |name: &str| json!({ "type": "assert-ref-snapshot-id", "ref": name, "snapshot-id": metadata.refs.get(name).map(|own| own.snapshot_id) });
    let mut all = vec![
        json!({ "type": "assert-table-uuid", "uuid": metadata.table_uuid }),
        json!({ "type": "assert-current-schema-id", "current-schema-id": metadata.current_schema_id }),
        json!({ "type": "assert-default-spec-id", "default-spec-id": metadata.default_spec_id }),
        reference(MAIN),
    ];
    for update in updates {
        match update {
            TableUpdate::AddSchema { .. } => all.push(json!({ "type": "assert-last-assigned-field-id", "last-assigned-field-id": metadata.last_column_id })),
            TableUpdate::AddSpec { .. } => {
                all.push(json!({ "type": "assert-last-assigned-partition-id", "last-assigned-partition-id": metadata.last_partition_id }));
            }
            TableUpdate::RemoveSnapshotRef { ref_name } => all.push(reference(ref_name)),
            TableUpdate::RemoveSnapshots { .. } => all.extend(metadata.refs.keys().filter(|name| *name != MAIN).map(|name| reference(name))),
            _ => {}
        }
    }
    all
}

/// Whether the catalog's answer is a version of the table that has the commit.
fn is_confirmed(commit: &TableCommit<'_>, answer: &Value) -> bool {
    let Ok(metadata) = TableMetadata::parse(answer["metadata"].clone(), "") else { return false };
    let is_applied = |update: &TableUpdate| match update {
        TableUpdate::AddSnapshot { snapshot } => metadata.snapshot(snapshot.snapshot_id).is_some(),
        _ => true,
    };
    answer["metadata-location"].as_str() != commit.table.metadata_location.as_deref()
        && commit.updates.iter().all(is_applied)
}

/// The updates that make a staged table out of nothing.
fn creation(metadata: &TableMetadata) -> Vec<TableUpdate> {
    let schema = metadata.schema(metadata.current_schema_id).cloned().unwrap_or_default();
    let mut updates = vec![
        TableUpdate::AssignUuid { uuid: metadata.table_uuid.clone() },
        TableUpdate::UpgradeFormatVersion { format_version: metadata.format_version },
        TableUpdate::AddSchema { schema, last_column_id: metadata.last_column_id },
        TableUpdate::SetCurrentSchema { schema_id: LAST_ADDED },
    ];
    updates.extend(
        metadata.spec(metadata.default_spec_id).map(|spec| TableUpdate::AddSpec { spec: spec.clone() }),
    );
    updates.extend([
        TableUpdate::SetDefaultSpec { spec_id: LAST_ADDED },
        TableUpdate::AddSortOrder { sort_order: unsorted() },
        TableUpdate::SetDefaultSortOrder { sort_order_id: LAST_ADDED },
        TableUpdate::SetLocation { location: metadata.location.clone() },
        TableUpdate::SetProperties { updates: metadata.properties.clone() },
    ]);
    updates
}

impl RestCatalog {
    pub fn new(name: &str, uri: String, properties: Properties, io: FileIO) -> Result<Self> {
        Ok(Self {
            client: RestClient::new(name, uri, properties, |identity| {
                AwsClient::of(&io.0, identity).map_err(storage)
            })?,
            io,
        })
    }

    fn table(
        &self,
        namespace: &str,
        name: &str,
        mut answer: Value,
        is_staged: bool,
    ) -> Result<Arc<dyn LakeTable>> {
        super::vended::install_keys(&self.client, &table_path(namespace, name), &answer);

        let full_name = full_name(self.name(), namespace, name);
        let metadata = TableMetadata::parse(
            answer.get_mut("metadata").map(Value::take).unwrap_or_default(),
            &full_name,
        )?;
        let file = (!is_staged).then(|| answer["metadata-location"].as_str().unwrap_or_default().to_owned());
        let operations = TableOperations::Rest(self.clone(), Identifier::new(namespace, name));
        Ok(Arc::new(IcebergTable::new(&full_name, &self.io, operations, Arc::new(metadata), file)))
    }

    pub async fn commit(&self, commits: &[TableCommit<'_>]) -> Result<Attempt> {
        let mut changes = Vec::new();
        for commit in commits {
            let TableOperations::Rest(_, Identifier { namespace, name }) = &commit.table.operations else {
                return Err(commit.table.read_only());
            };
            let first = if commit.table.exists() { Vec::new() } else { creation(&commit.table.metadata) };
            let updates = [first, commit.updates.clone()].concat();
            let change = json!({ "identifier": identifier(namespace, name), "requirements": requirements(commit), "updates": updates });
            changes.push((table_path(namespace, name), change));
        }
        let (path, body) = match changes.len() {
            1 => changes.swap_remove(0),
            _ => (
                "transactions/commit".to_owned(),
                json!({ "table-changes": Vec::from_iter(changes.into_iter().map(|(_, change)| change)) }),
            ),
        };
        let response = match self.client.request(Method::POST, &path, Some(&body)).await {
            Ok(response) => response,
            Err(error) => return Ok(Attempt::Unclear(error.message)),
        };
        let refusal = self.client.refusal(&response);
        let error_type = response.body["error"]["type"].as_str();

        // A proxy may answer with any status, whatever the catalog has done.
        Ok(match (response.status.as_u16(), commits) {
            (200..300, [commit]) if is_confirmed(commit, &response.body) => Attempt::Committed,
            (200..300, _) => {
                Attempt::Unclear(format!("{} without the new version; check its uri", refusal.message))
            }
            (409, _) => Attempt::Lost,
            (404..=406 | 501, [_, _, ..]) if error_type != Some("NoSuchTableException") => {
                let what =
                    format!("a transaction over several tables by the server of the catalog {}", self.name());
                Attempt::Refused(Condition::unsupported(what))
            }
            (400..=406 | 419 | 422, _) if error_type.is_some() => Attempt::Refused(refusal),
            _ => Attempt::Unclear(refusal.message),
        })
    }
}

#[async_trait]
impl LakeCatalog for RestCatalog {
    fn name(&self) -> &str {
        &self.client.name
    }

    fn format(&self) -> &'static dyn LakeFormat {
        &Iceberg
    }

    async fn list_namespaces(&self) -> Result<Vec<String>> {
        let all = self.client.list("namespaces", "namespaces").await?;
        let first_levels: std::collections::BTreeSet<&str> =
            all.iter().filter_map(|levels| levels[0].as_str()).collect();
        Ok(first_levels.into_iter().map(str::to_owned).collect())
    }

    async fn list_nested_namespaces(&self, parent: &str) -> Result<Vec<String>> {
        let path = format!("namespaces?parent={}", encoded(&levels(parent).join("\u{1f}")));
        let all = self.client.list(&path, "namespaces").await?;
        let name = |levels: Value| Some(serde_json::from_value::<Vec<String>>(levels).ok()?.join("."));
        Ok(children_of(parent, all.into_iter().filter_map(name)))
    }

    async fn load_namespace(&self, namespace: &str) -> Result<Option<Properties>> {
        let found = self
            .client
            .call(Method::GET, &namespace_path(namespace), None, Some(StatusCode::NOT_FOUND))
            .await?;
        Ok(found.map(|found| serde_json::from_value(found["properties"].clone()).unwrap_or_default()))
    }

    async fn create_namespace(&self, namespace: &str, properties: Properties) -> Result<bool> {
        let body = json!({ "namespace": levels(namespace), "properties": properties });
        Ok(self
            .client
            .call(Method::POST, "namespaces", Some(body), Some(StatusCode::CONFLICT))
            .await?
            .is_some())
    }

    async fn update_namespace(&self, namespace: &str, set: Properties, removed: Vec<String>) -> Result<()> {
        let (path, body) = (
            format!("{}/properties", namespace_path(namespace)),
            json!({ "updates": set, "removals": removed }),
        );
        self.client.call(Method::POST, &path, Some(body), None).await.map(drop)
    }

    async fn drop_namespace(&self, namespace: &str) -> Result<()> {
        self.client.call(Method::DELETE, &namespace_path(namespace), None, None).await.map(drop)
    }

    async fn list_tables(&self, namespace: &str) -> Result<Vec<String>> {
        if namespace.is_empty() {
            return Ok(Vec::new());
        }
        let all = self.client.list(&format!("{}/tables", namespace_path(namespace)), "identifiers").await?;
        let mut names: Vec<String> =
            all.iter().filter_map(|table| table["name"].as_str().map(str::to_owned)).collect();
        names.sort_unstable();
        Ok(names)
    }

    async fn load_table(&self, namespace: &str, name: &str) -> Result<Option<Arc<dyn LakeTable>>> {
        if namespace.is_empty() {
            return Ok(None);
        }
        let found = self
            .client
            .call(Method::GET, &table_path(namespace, name), None, Some(StatusCode::NOT_FOUND))
            .await?;
        found.map(|found| self.table(namespace, name, found, false)).transpose()
    }

    async fn stage_table(
        &self,
        namespace: &str,
        name: &str,
        definition: Definition,
        location: Option<&str>,
    ) -> Result<Arc<dyn LakeTable>> {
        if namespace.is_empty() {
            return Err(no_namespace(self.name(), namespace));
        }
        let draft = IcebergTable::staged(
            name,
            &self.io,
            TableOperations::Rest(self.clone(), Identifier::new(namespace, name)),
            "",
            &definition,
        )?
        .metadata;
        let mut properties = draft.properties.clone();
        properties.insert(FORMAT_VERSION.to_owned(), draft.format_version.to_string());
        let mut body = json!({
            "name": name, "schema": draft.schemas.first(), "partition-spec": draft.partition_specs.first(), "write-order": unsorted(),
            "properties": properties, "stage-create": true,
        });
        if let Some(location) = location {
            body["location"] = location.into();
        }
        let response = self
            .client
            .request(Method::POST, &format!("{}/tables", namespace_path(namespace)), Some(&body))
            .await?;
        match response.status.as_u16() {
            // Some servers create the table at once.
            200..300
                if let Some(table) = self.load_table(namespace, name).await?
                    && response.body["metadata"]["table-uuid"] == table.id() =>
            {
                Ok(table)
            }
            200..300 => self.table(namespace, name, response.body, true),
            404 => Err(no_namespace(self.name(), namespace)),
            409 => Err(table_exists(&full_name(self.name(), namespace, name))),
            _ => Err(self.client.refusal(&response)),
        }
    }

    async fn rename_table(&self, from: (&str, &str), to: (&str, &str)) -> Result<()> {
        let body = json!({ "source": identifier(from.0, from.1), "destination": identifier(to.0, to.1) });
        let renamed =
            self.client.call(Method::POST, "tables/rename", Some(body), Some(StatusCode::CONFLICT)).await?;
        renamed.map(drop).ok_or_else(|| table_exists(&full_name(self.name(), to.0, to.1)))
    }

    async fn drop_table(&self, namespace: &str, name: &str, purge: bool) -> Result<()> {
        let path = format!("{}?purgeRequested={purge}", table_path(namespace, name));
        self.client.call(Method::DELETE, &path, None, Some(StatusCode::NOT_FOUND)).await?;
        firesteel_sources::vended::withdraw(|grant| {
            grant.request.catalog == self.name() && grant.request.path == table_path(namespace, name)
        });
        Ok(())
    }
}
