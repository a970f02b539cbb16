//! Spark's `fairscheduler.xml`: the weights and minimum shares of an application's pools.

use firesteel_engine_core::{JobOrder, PoolRules};
use firesteel_runtime::settings::{ALLOCATION_FILE, Settings};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
struct Allocations {
    #[serde(default)]
    pool: Vec<Pool>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Pool {
    #[serde(rename = "@name")]
    name: String,
    scheduling_mode: Option<String>,
    weight: Option<String>,
    min_share: Option<String>,
}

/// As in Spark, a value that is not understood stands for the default.
pub fn parse_pools(xml: &str) -> Result<BTreeMap<String, PoolRules>, quick_xml::DeError> {
    let number = |text: Option<String>| text?.trim().parse::<u32>().ok();
    let rules = |pool: Pool| {
        let usual = PoolRules::default();
        let is_fair = pool.scheduling_mode.is_some_and(|mode| mode.trim().eq_ignore_ascii_case("fair"));
        let rules = PoolRules {
            weight: number(pool.weight).unwrap_or(usual.weight),
            min_share: number(pool.min_share).unwrap_or(usual.min_share),
            order: if is_fair { JobOrder::Fair } else { usual.order },
        };
        (pool.name, rules)
    };
    Ok(quick_xml::de::from_str::<Allocations>(xml)?.pool.into_iter().map(rules).collect())
}

/// Of the file that the settings name. One that cannot be read has never stopped an application, so it gets a notice.
pub fn pools_of(settings: &Settings) -> Result<BTreeMap<String, PoolRules>, String> {
    let file = settings.allocation_file.as_deref().filter(|_| settings.scheduler_order == JobOrder::Fair);
    let Some(file) = file else { return Ok(BTreeMap::new()) };
    let path = file.strip_prefix("file://").or_else(|| file.strip_prefix("file:")).unwrap_or(file);
    // A file of `--files` is in the driver's own directory.
    let beside_script = settings.working_directory.as_ref().map(|directory| directory.join(path));
    let path = beside_script.filter(|path| path.exists()).unwrap_or_else(|| path.into());

    let xml = std::fs::read_to_string(path).map_err(|error| error.to_string());
    let pools = xml.and_then(|xml| parse_pools(&xml).map_err(|error| error.to_string()));
    pools.map_err(|cause| {
        format!(
            "all pools have the same weight, because the driver cannot read {ALLOCATION_FILE} {file}: {cause}"
        )
    })
}
