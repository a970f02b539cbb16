//! Assignments and reports between their wire form and [`crate::processes`]; the parts are converted by `proto::convert`.

use crate::meter::Taken;
use crate::processes::{Assignment, Launch, Process};
use crate::sandbox::axis::{Axis, Effect, Table};
use crate::usage::Sample;
use firesteel_common::{ApplicationId, Epoch, ProcessId, Secret};
use firesteel_proto::convert::{self, InvalidMessage};
use firesteel_proto::v1;
use std::collections::BTreeMap;
use std::time::Duration;

/// Bounds what a master can ask for: neither a flood nor silence.
const HEARTBEAT_MS: std::ops::RangeInclusive<u64> = 50..=60_000;

/// An assignment is taken whole or not at all: guessing at half a desired set would stop processes.
pub fn assignment(wire: v1::Assignment) -> Result<Assignment, InvalidMessage> {
    Ok(Assignment {
        epoch: Epoch(wire.epoch),
        processes: wire
            .processes
            .into_iter()
            .map(|process| launch(process, &wire.warehouse))
            .collect::<Result<_, _>>()?,
        heartbeat: Duration::from_millis(
            u64::from(wire.heartbeat_ms).clamp(*HEARTBEAT_MS.start(), *HEARTBEAT_MS.end()),
        ),
        heard: wire.heard,
        lease: Duration::from_millis(wire.lease_ms.into()),
        shuffle_tenants: wire.shuffle_tenants.into_iter().map(tenant).collect::<Result<_, _>>()?,
    })
}

fn tenant(wire: v1::ShuffleTenant) -> Result<(ApplicationId, Secret), InvalidMessage> {
    Ok((convert::application_id(&wire.application_id)?, Secret::new(wire.token)))
}

fn launch(mut wire: v1::Launch, warehouse: &str) -> Result<Launch, InvalidMessage> {
    let id = convert::process_id(wire.process)?;
    if matches!(id, ProcessId::Driver { .. }) {
        firesteel_common::warehouse::add_to_conf(&mut wire.conf, warehouse);
    }
    let spec = match id {
        // One that this build does not understand cannot be launched; the others can.
        ProcessId::Driver { .. } => convert::application_spec(wire.spec)
            .inspect_err(|error| tracing::debug!(process = %id, %error, "a specification is not understood"))
            .ok(),
        ProcessId::Executor(_) => None,
    };
    Ok(Launch {
        id,
        resources: convert::resources(wire.resources, "launch.resources")?,
        addresses: convert::equipment(v1::Equipment { resources: wire.units, ..Default::default() })?
            .resources,
        token: Secret::new(wire.token),
        spec,
        conf: wire.conf,
        grant_index: wire.grant_index,
        incarnation: wire.incarnation,
        ends_with_lease: wire.ends_with_lease,
        user: wire.user.map(Into::into),
        warehouse: warehouse.to_owned(),
    })
}

/// What a master takes; a longer text it would refuse with the whole registration.
const REASON_BYTES_MAX: usize = 1024;

/// One line of at most [`REASON_BYTES_MAX`].
fn reason(text: &str) -> String {
    let text: String = text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    if text.len() <= REASON_BYTES_MAX {
        return text;
    }
    const MORE: &str = "…";
    let end = text.floor_char_boundary(REASON_BYTES_MAX - MORE.len());
    format!("{}{MORE}", &text[..end])
}

/// `None`: the operator has switched it off.
pub fn sandbox(table: Option<&Table>) -> v1::Sandbox {
    let axis = |(axis, effect): (Axis, &Effect)| v1::SandboxAxis {
        axis: axis.to_string(),
        state: effect.state.to_string(),
        reason: reason(&effect.reason),
        best: effect.state >= axis.best(),
    };
    v1::Sandbox {
        label: table.map_or("none".to_owned(), Table::label),
        axes: table.into_iter().flat_map(Table::iter).map(axis).collect(),
        ..v1::Sandbox::default()
    }
}

/// `sequence`: see `WorkerReport.sequence`.
pub fn report<'a>(
    processes: impl Iterator<Item = &'a Process>,
    taken: &BTreeMap<ProcessId, Taken>,
    usage: Sample,
    sequence: u64,
) -> v1::WorkerReport {
    v1::WorkerReport {
        processes: processes.map(|process| process_report(process, taken.get(&process.id))).collect(),
        cpu_percent: usage.cpu_percent,
        memory_used_mib: usage.memory_used_mib,
        sequence,
        ..Default::default()
    }
}

fn process_report(process: &Process, taken: Option<&Taken>) -> v1::ProcessReport {
    v1::ProcessReport {
        process: Some((&process.id).into()),
        state: v1::ExecutorState::from(process.state).into(),
        address: process.address.clone().unwrap_or_default(),
        pid: process.pid.unwrap_or_default(),
        end: process.end.as_ref().map(Into::into),
        usage: taken.map(|taken| v1::ProcessUsage {
            cpu_ms: taken.cpu_ms,
            memory_bytes: taken.memory_bytes,
            memory_peak_bytes: taken.memory_peak_bytes,
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wire(name: &str) -> v1::Assignment {
        v1::Assignment {
            epoch: 3,
            processes: vec![v1::Launch {
                process: Some(v1::ProcessId { application_id: "app-1".into(), name: name.into() }),
                resources: Some(v1::Resources { cores: 1, memory_mib: 512 }),
                token: "secret".into(),
                spec: None,
                conf: [("k".to_owned(), "v".to_owned())].into(),
                grant_index: 9,
                units: BTreeMap::new(),
                incarnation: 8,
                ends_with_lease: true,
                user: None,
            }],
            heartbeat_ms: 0,
            heard: 7,
            lease_ms: 6,
            shuffle_tenants: vec![v1::ShuffleTenant {
                application_id: "app-2".into(),
                token: "secret-2".into(),
            }],
            draining: false,
            leave: false,
            ui_url: String::new(),
            warehouse: "/tables".into(),
        }
    }

    #[test]
    fn only_drivers_get_the_warehouse() {
        let got = |name| {
            assignment(wire(name)).unwrap().processes[0].conf.get("firesteel.cluster.warehouse").cloned()
        };
        assert_eq!((got("driver-0"), got("executor-1")), (Some("/tables".to_owned()), None));
    }

    #[test]
    fn a_reason_is_never_longer_than_a_master_takes() {
        let mut table = Table::default();
        let long = format!("{}\nend", "ö".repeat(2000));
        table.set(Axis::Files, crate::sandbox::axis::State::Off, long);
        let sent = sandbox(Some(&table)).axes.remove(0).reason;
        assert!(sent.len() <= REASON_BYTES_MAX && sent.len() > REASON_BYTES_MAX - 4, "{}", sent.len());
        assert!(sent.ends_with('…') && reason("a\nb") == "a b");
    }

    #[test]
    fn an_assignment_is_converted_whole_or_refused() {
        let got = assignment(wire("executor-1")).unwrap();
        assert_eq!((got.epoch, got.processes.len()), (Epoch(3), 1));
        assert_eq!(got.heartbeat, Duration::from_millis(50), "no beat at all would be a flood");
        assert_eq!((got.heard, got.lease), (7, Duration::from_millis(6)));
        let launch = &got.processes[0];
        assert_eq!((launch.grant_index, launch.incarnation, launch.ends_with_lease), (9, 8, true));
        assert!(got.shuffle_tenants[&"app-2".parse().unwrap()].matches("secret-2"));
        assert!(!format!("{got:?}").contains("secret"));
        let driver = assignment(wire("driver-0")).unwrap();
        assert!(driver.processes[0].spec.is_none(), "its launch fails, and nothing else");
        assert!(assignment(wire("../x-1")).is_err());
        let mut outside = wire("executor-1");
        outside.shuffle_tenants[0].application_id = "app-/../x".into();
        assert!(assignment(outside).is_err());
    }
}
