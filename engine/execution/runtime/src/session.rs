//! DataFusion sessions: one way to build them for the driver, the executors and the single process.

use crate::memory::ThresholdPool;
use crate::plans::rules::subqueries::values::single_value;
use crate::plans::rules::with_functions;
use crate::settings::{Settings, StatementSettings};
use crate::store::Stores;
use datafusion::config::{ConfigNonZeroUsize, ConfigOptions};
use datafusion::error::Result;
use datafusion::execution::cache::cache_manager::{CacheManagerConfig, FileMetadataCache};
use datafusion::execution::memory_pool::{MemoryPool, UnboundedMemoryPool};
use datafusion::execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use datafusion::execution::{SessionState, SessionStateBuilder};
use datafusion::prelude::SessionConfig;
use firesteel_sources::files::read_ahead;
use std::path::Path;
use std::sync::{Arc, OnceLock};

/// Sorts that a task has at once, several joins deep, two sides each, some partitions.
const SORTS_PER_SLOT: usize = 64;
const SORT_RESERVATION_MIN: u64 = 64 << 10;

/// One for the process: in local mode the executor finds the footers that the driver has read.
static FOOTERS: OnceLock<Arc<FileMetadataCache>> = OnceLock::new();

/// A runtime whose operators share `memory_bytes` ([`operator_bytes`]) and spill under `scratch`; `None` leaves memory unbounded
/// (planning in a driver).
pub fn runtime(settings: &Settings, memory_bytes: Option<u64>, scratch: &Path) -> Result<Arc<RuntimeEnv>> {
    let scratch = firesteel_os::confinement::private_directory().unwrap_or(scratch);
    let pool: Arc<dyn MemoryPool> = match memory_bytes {
        Some(bytes) => Arc::new(ThresholdPool::new(bytes as usize)),
        None => Arc::new(UnboundedMemoryPool::default()),
    };
    let stores = Arc::new(Stores::new(settings.store_options_here(), scratch.to_owned()));
    firesteel_sources::aws::register(Arc::downgrade(&stores) as _);

    if let Some(bytes) = memory_bytes {
        read_ahead::fit_to_memory(bytes);
    }

    let runtime = RuntimeEnvBuilder::new()
        .with_cache_manager(CacheManagerConfig::default().with_file_metadata_cache(FOOTERS.get().cloned()))
        .with_memory_pool(pool)
        .with_disk_manager_builder(crate::spill_files::disk_manager(scratch, settings.spill_bytes_max)?)
        .with_object_store_registry(stores)
        .build_arc()?;
    FOOTERS.get_or_init(|| runtime.cache_manager.get_file_metadata_cache());
    Ok(runtime)
}

/// What the operators of an executor may use.
pub fn operator_bytes(settings: &Settings, memory_mib: u64) -> u64 {
    (memory_mib.saturating_mul(1 << 20) as f64 * settings.memory_fraction) as u64
}

/// Options that depend on the memory at hand: what every sort sets aside for merging its spills must not be all there is. And each
/// batch that a repartitioning spills is a file: DataFusion 55 can wait for ever at the first of two files that two inputs share
/// (apache/datafusion#24883).
pub fn fit_to_memory(options: &mut ConfigOptions, memory_bytes: u64, slots: usize) -> Result<()> {
    let sorts = (slots.max(1) * SORTS_PER_SLOT) as u64;
    let share = (memory_bytes / sorts).max(SORT_RESERVATION_MIN) as usize;
    let reserved = &mut options.execution.sort_spill_reservation_bytes;
    *reserved = (*reserved).min(share);
    options.execution.max_spill_file_size_bytes = ConfigNonZeroUsize::try_new(1)?;
    Ok(())
}

/// The functions that drivers and executors know beyond DataFusion's own.
pub fn with_extensions(builder: SessionStateBuilder) -> SessionStateBuilder {
    let mut builder = with_functions(builder);
    builder.aggregate_functions().get_or_insert_default().push(Arc::new(single_value()));
    builder
}

/// Completes the session of a task: with the registry, and what only an executor has. The engine's program passes it in, so that this
/// crate knows no front end.
pub type TaskSetup = Arc<dyn Fn(SessionStateBuilder) -> SessionStateBuilder + Send + Sync>;

/// The options that planning starts from: ours, and then the application's `datafusion.*` settings.
pub fn config(settings: &Settings, target_partitions: usize) -> Result<SessionConfig> {
    let mut config = SessionConfig::new()
        .with_target_partitions(target_partitions.max(crate::settings::MIN_TARGET_PARTITIONS));
    config.set_extension(Arc::new(settings.clone()));
    let options = config.options_mut();
    options.extensions.insert(StatementSettings {
        scheduler_pool: settings.scheduler_pool.clone(),
        excluded_rules: settings.excluded_rules,
    });
    // Without one, TIMESTAMPTZ is a time of day anywhere, and instants are compared by their clocks.
    options.execution.time_zone = Some("UTC".to_owned());
    // `min(a)` would have scans leave out rows that `max(a + b)` beside it needs.
    options.optimizer.enable_aggregate_dynamic_filter_pushdown = false;
    // `a IS TRUE` is never NULL to the logical planner, and may be to the physical one, which would refuse to group by it.
    options.execution.skip_physical_aggregate_schema_check = true;
    // A join looks whole numbers up in an array, without hashing, where that has a megabyte or twenty slots a key.
    options.execution.perfect_hash_join_small_build_threshold = 1 << 18;
    options.execution.perfect_hash_join_min_key_density = 0.05;
    // So many keys reach a scan as a list, of which our reader makes a table of bits.
    options.optimizer.hash_join_inlist_pushdown_max_distinct_values = 512;
    for (key, value) in &settings.datafusion {
        options.set(key, value)?;
    }
    Ok(config)
}

/// The settings that the session was made with.
pub fn settings_of(state: &SessionState) -> Arc<Settings> {
    state.config().get_extension().unwrap_or_default()
}

/// How DataFusion's run-time options travel to executors: as one gRPC header, because a task's session there starts
/// from defaults.
pub mod option_header {
    use crate::settings::{EXCLUDED_RULES, StatementSettings};
    use crate::store::changes;
    use base64::prelude::{BASE64_STANDARD, Engine};
    use datafusion::config::ConfigOptions;
    use datafusion::error::{DataFusionError, Result};
    use firesteel_proto::channel::MAX_HEADER_BYTES;
    use firesteel_sources::codec::to_json;
    use firesteel_sources::vended::{self, Grant};
    use http::{HeaderMap, HeaderValue};
    use std::collections::BTreeMap;
    use std::sync::LazyLock;

    const NAME: &str = "x-firesteel-options";
    /// The keys that catalogs have handed out go along, apart from all that is shown.
    const GRANTS: &str = "x-firesteel-grants";
    /// Leaves room for other headers.
    const BYTES_MAX: usize = MAX_HEADER_BYTES as usize / 4 * 3;
    /// Their defaults follow from the machine, and the executor's may be another.
    const OF_THE_MACHINE: [&str; 2] =
        ["datafusion.execution.target_partitions", "datafusion.execution.planning_concurrency"];

    static DEFAULTS: LazyLock<BTreeMap<String, Option<String>>> =
        LazyLock::new(|| ConfigOptions::new().entries().into_iter().map(|e| (e.key, e.value)).collect());

    /// The `datafusion.*` options that differ from their defaults, and the rules that are off: tasks apply some themselves.
    pub fn encode(options: &ConfigOptions) -> Result<HeaderMap> {
        let mut text = url::form_urlencoded::Serializer::new(String::new());
        let mut longest = (0, String::new());
        for entry in options.entries() {
            let Some(value) = entry.value.as_deref() else { continue };
            if entry.key.starts_with("datafusion.")
                && (DEFAULTS.get(&entry.key).and_then(Option::as_deref) != Some(value)
                    || OF_THE_MACHINE.contains(&entry.key.as_str()))
            {
                text.append_pair(&entry.key, value);
                longest = longest.max((value.len(), entry.key));
            }
        }
        if let Some(settings) = options.extensions.get::<StatementSettings>() {
            text.append_pair(EXCLUDED_RULES, &settings.excluded_rules.to_string());
        }
        let text = text.finish();
        if text.len() > BYTES_MAX {
            let (bytes, key) = longest;
            return Err(DataFusionError::Configuration(format!(
                "{key} is too long for the executors: {bytes} bytes, of about {BYTES_MAX} for all datafusion.* settings"
            )));
        }
        let value = HeaderValue::from_str(&text)
            .map_err(|e| DataFusionError::Configuration(format!("options do not fit a header: {e}")))?;
        let mut headers = HeaderMap::new();
        headers.insert(NAME, value);

        let grants = vended::grants();
        if !grants.is_empty()
            && let Ok(mut value) = HeaderValue::try_from(BASE64_STANDARD.encode(to_json(&grants)?))
        {
            value.set_sensitive(true);
            headers.insert(GRANTS, value);
        }
        if let Some(Ok(mut value)) = changes::for_executors().map(HeaderValue::try_from) {
            value.set_sensitive(true);
            headers.insert(changes::HEADER, value);
        }
        Ok(headers)
    }

    /// Applies what [`encode`] wrote; options unknown to this version are an error, for silence could change results.
    pub fn apply(headers: &HeaderMap, options: &mut ConfigOptions) -> Result<()> {
        if let Some(stores) = headers.get(changes::HEADER) {
            changes::receive(stores.as_bytes())?;
        }
        if let Some(grants) = headers.get(GRANTS) {
            let grants = BASE64_STANDARD
                .decode(grants)
                .ok()
                .and_then(|json| serde_json::from_slice::<Vec<Grant>>(&json).ok());
            let grants = grants
                .ok_or_else(|| DataFusionError::Internal("the keys of catalogs cannot be read".to_owned()))?;
            for grant in grants.into_iter().rev() {
                grant.install();
            }
        }

        let Some(value) = headers.get(NAME) else { return Ok(()) };
        for (key, value) in url::form_urlencoded::parse(value.as_bytes()) {
            if key == EXCLUDED_RULES {
                options.extensions.insert(StatementSettings::default());
            }
            options.set(&key, &value)?;
        }
        Ok(())
    }
}
