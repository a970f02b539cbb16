//! The bill: drivers' bytes on their way into the log, the price list, and the account as people are shown it.

use crate::audit::By;
use crate::cluster::{Cluster, now_ms, rejected, status};
use chrono::NaiveDate;
use firesteel_master_core::{Application, ClusterState, Command, Days, Prices, UsageBy, UsageRow, usage};
use firesteel_proto::v1;
use std::collections::BTreeMap;
use std::time::Duration;
use tonic::{Code, Status};

/// Drivers tell totals, so a leader that is lost takes nothing with it that they would not tell the next.
const METER_EVERY: Duration = Duration::from_secs(10);

/// Runs until the master stops. Acts only while this master leads.
pub async fn run(cluster: Cluster) {
    while cluster.stopping().run_until_cancelled(tokio::time::sleep(METER_EVERY)).await.is_some() {
        if cluster.must_lead().is_ok() {
            let commands = cluster.state().applications().filter_map(|app| meter(&cluster, app)).collect();
            if let Err(error) = cluster.propose(commands).await {
                tracing::debug!(%error, "cannot bill the bytes of queries yet");
            }
        }
    }
}

/// What bills the bytes that the application's driver has told since the last time.
pub fn meter(cluster: &Cluster, app: &Application) -> Option<Command> {
    let (driver_starts, traffic) =
        cluster.soft().traffic(&app.id).filter(|(starts, _)| *starts == app.driver_starts())?;
    app.unmetered(traffic)?;
    Some(Command::MeterApplication { application: app.id.clone(), driver_starts, traffic, at_ms: now_ms() })
}

/// From the first day to the last, each `YYYY-MM-DD` or empty.
pub fn period(from: &str, to: &str) -> Result<Days, Status> {
    let day = |text: &str, otherwise| match text.parse::<NaiveDate>() {
        _ if text.is_empty() => Ok(otherwise),
        Ok(date) => Ok(date.signed_duration_since(NaiveDate::default()).num_days().try_into().unwrap_or(0)),
        Err(_) => Err(status(
            Code::InvalidArgument,
            format!("{:?} is no day", text.chars().take(40).collect::<String>()),
            "write it like 2026-11-30",
        )),
    };
    let days = day(from, 0)?..=day(to, u32::MAX)?;
    match days.is_empty() {
        true => Err(status(
            Code::InvalidArgument,
            format!("{from} is after {to}"),
            "from is the first day that counts, to the last",
        )),
        false => Ok(days),
    }
}

pub fn account(state: &ClusterState, by: UsageBy, days: &Days, now_ms: u64) -> Vec<v1::UsageRow> {
    let priced = |UsageRow { key, name, applications, spent }| v1::UsageRow {
        key,
        name,
        applications,
        core_seconds: spent.core_seconds(),
        gib_seconds: spent.gib_seconds(),
        shuffle_bytes: spent.traffic.shuffle_bytes,
        storage_bytes: spent.traffic.storage_bytes,
        cost: state.prices().map(|prices| prices.cost(spent)),
        currency: state.prices().map(|prices| prices.currency.clone()).unwrap_or_default(),
    };
    usage(state, by, days, now_ms).into_iter().map(priced).collect()
}

pub fn prices(state: &ClusterState) -> v1::PriceList {
    v1::PriceList { prices: state.prices().unwrap_or(&Prices::default()).settings() }
}

pub async fn set_prices(
    cluster: &Cluster,
    by: &By,
    settings: &BTreeMap<String, String>,
) -> Result<(), Status> {
    let setting = async {
        cluster.read_barrier().await?;
        let mut prices = cluster.state().prices().cloned().unwrap_or_default();
        for (key, value) in settings {
            prices.set(key, value).map_err(|error| Status::invalid_argument(error.to_string()))?;
        }
        cluster.change(Command::SetPrices { prices }).await?.map(drop).map_err(|why| rejected(&why))
    };
    by.does(cluster.audit(), "set prices", "", setting).await
}
