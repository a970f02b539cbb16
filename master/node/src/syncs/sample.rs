//! The newest messages of a source, which a short application fetches.

use super::{Conf, refused, spec, task};
use crate::always;
use crate::audit::By;
use crate::cluster::Cluster;
use crate::privacy::Reader;
use firesteel_common::ApplicationId;
use firesteel_common::sync::{ColumnMapping, DriverTask, SYNC_SCRIPT, SyncDefinition};
use firesteel_proto::v1::SourceSample;
use tonic::Status;

/// What this application has fetched, if it was a sample of this source.
pub async fn earlier_sample(
    cluster: &Cluster,
    by: &By,
    application: &str,
    source: &str,
) -> Option<SourceSample> {
    let app = cluster.state().application(&application.parse().ok()?).cloned();
    let app =
        app.filter(|app| app.spec.resource == SYNC_SCRIPT && app.spec.name == spec::sample_name(source))?;
    let app = Reader::new(cluster, &by.principal).application(&cluster.state(), &app);
    always::progress(cluster, &app).await?.console.as_ref()?.sample.clone()
}

/// Waits for it, and names the application that has fetched it.
pub async fn sample(
    cluster: &Cluster,
    by: &By,
    source: &str,
    conf: &Conf,
) -> Result<(ApplicationId, SourceSample), Status> {
    always::require_current_leader(cluster).await?;
    super::check_usage(cluster, by, source, by.name())?;
    let found = cluster.state().find_source(source).cloned().map_err(refused)?;
    let spec = spec::of_task(&spec::sample_name(source), &found.definition, by.name(), conf)?;
    let id = task::run(cluster, by, spec, &DriverTask::Sample).await?;
    let sample = earlier_sample(cluster, by, id.as_str(), source)
        .await
        .ok_or_else(|| task::failed(&id, "the driver has told no sample"))?;
    Ok((id, sample))
}

/// The columns that a sync would begin with, each with an example.
pub fn columns(sample: &SourceSample, sync: &SyncDefinition) -> Vec<(ColumnMapping, String)> {
    let of_sync = || {
        sample
            .fields
            .iter()
            .filter(|field| field.format == sync.format.as_str() && field.levels == u32::from(sync.levels))
    };
    let fields =
        of_sync().filter_map(|field| Some((field.path.parse().ok()?, field.data_type.parse().ok()?)));
    let with_example = |column: ColumnMapping| {
        let path = column.path.to_string();
        let example = of_sync().find(|field| field.path == path).map(|field| field.example.clone());
        (column, example.unwrap_or_default())
    };
    sync.mapping(fields).into_iter().map(with_example).collect()
}
