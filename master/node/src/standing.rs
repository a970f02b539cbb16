//! Standing applications: the leader reads their calendars and has each run submitted when it is due.

use crate::actions::check_launchable;
use crate::always;
use crate::audit::By;
use crate::cluster::{Cluster, now_ms, rejected, status};
use crate::owners::Owned;
use chrono::DateTime;
use chrono_tz::Tz;
use croner::Cron;
use croner::parser::{CronParser, FixedTimeRule};
use firesteel_common::DeployMode;
use firesteel_master_core::{AlwaysChange, ClusterState, Command, Standing};
use firesteel_proto::{convert, v1};
use std::sync::Arc;
use std::time::Duration;
use tonic::{Code, Status};

const CRON_BYTES_MAX: usize = 256;
const CRON_HINT: &str =
    "write minute, hour, day, month and weekday, as in \"30 2 * * 1-5\", or @hourly or @daily";
/// The time of day may leap, so nobody sleeps until a time that is far off.
const LOOK_MS: u64 = 1000;

pub struct Calendar {
    cron: Cron,
    zone: Tz,
}

impl Calendar {
    pub fn new(cron: &str, time_zone: &str) -> Result<Self, Status> {
        let invalid = |what: String, hint| status(Code::InvalidArgument, what, hint);
        if cron.len().max(time_zone.len()) > CRON_BYTES_MAX {
            return Err(invalid(
                format!("--every and its time zone have at most {CRON_BYTES_MAX} bytes"),
                CRON_HINT,
            ));
        }
        let zone = time_zone.parse().map_err(|_| {
            invalid(format!("{time_zone:?} is no time zone"), "set TZ to a name like Europe/Berlin")
        })?;
        // As in cron, lists and ranges of times are fixed times: a change of the clocks neither skips nor repeats them.
        let parser = CronParser::builder().fixed_time_rule(FixedTimeRule::NoWildcard).build();
        Ok(Self {
            cron: parser
                .parse(cron)
                .map_err(|error| invalid(format!("--every {cron:?}: {error}"), CRON_HINT))?,
            zone,
        })
    }

    /// The first time behind `ms`.
    pub fn next_ms(&self, ms: u64) -> Option<u64> {
        let from = DateTime::from_timestamp((ms / 1000).try_into().ok()?, 0)?.with_timezone(&self.zone);
        self.cron.find_next_occurrence(&from, false).ok()?.timestamp_millis().try_into().ok()
    }

    fn first_ms(&self) -> Result<u64, Status> {
        let never = || {
            status(
                Code::InvalidArgument,
                format!("--every {:?} names no time to come", self.cron.as_str()),
                CRON_HINT,
            )
        };
        self.next_ms(now_ms()).ok_or_else(never)
    }
}

/// What moves a standing application on now. Times that have passed without a leader give one run together. A time beyond the
/// next two was worked out by a clock that had leapt ahead, and is brought back without a run.
pub fn advance(standing: &Standing, now_ms: u64) -> Option<Command> {
    let due_ms = standing.due_ms?;
    let calendar = Calendar::new(&standing.cron, &standing.time_zone).ok()?;
    let next_ms = calendar.next_ms(now_ms);
    let is_far =
        || next_ms.and_then(|next_ms| calendar.next_ms(next_ms)).is_some_and(|second_ms| due_ms > second_ms);
    let token = match due_ms <= now_ms {
        true => Some(firesteel_security::new_token().ok()?),
        false if is_far() => None,
        false => return None,
    };
    Some(Command::AdvanceStanding { name: standing.spec.name.clone(), due_ms, next_ms, token, at_ms: now_ms })
}

/// Runs until the master stops. Acts only while this master leads.
pub async fn run(cluster: Cluster) {
    loop {
        if cluster.must_lead().is_ok() {
            let commands =
                cluster.state().standing().filter_map(|standing| advance(standing, now_ms())).collect();
            if let Err(error) = cluster.propose(commands).await {
                tracing::debug!(%error, "cannot start standing applications yet");
            }
        }
        tokio::select! {
            () = cluster.stopping().cancelled() => return,
            () = tokio::time::sleep(Duration::from_millis(LOOK_MS - now_ms() % LOOK_MS)) => {}
        }
    }
}

pub async fn put(cluster: &Cluster, by: By, request: v1::PutStandingRequest) -> Result<(), Status> {
    let v1::PutStandingRequest { spec, cron, time_zone, timeout_ms, is_always } = request;
    let mut spec = convert::application_spec(spec)?;
    let (by, name) = (by.called(&spec.user), spec.name.clone());
    if cluster.security().is_some() {
        by.name().clone_into(&mut spec.user);
    }
    let put = async {
        if spec.deploy_mode != DeployMode::Cluster || spec.is_deferred() {
            return Err(Status::invalid_argument(
                "a standing application runs in cluster mode, and by its calendar alone",
            ));
        }
        if is_always {
            return always::put(cluster, &by, spec, None).await;
        }
        let due_ms = Some(Calendar::new(&cron, &time_zone)?.first_ms()?);
        cluster.must_lead()?;
        check_launchable(cluster, &spec).await?;
        cluster.read_barrier().await?;
        if let Ok(replaced) = cluster.state().find_standing(&name) {
            Owned::standing(replaced).check(cluster, &by.principal, "replace it")?;
        }
        let timeout_ms = Some(timeout_ms).filter(|ms| *ms > 0);
        let standing = Standing {
            spec: Arc::new(spec),
            cron,
            time_zone,
            timeout_ms,
            due_ms,
            run: None,
            missed: String::new(),
        };
        cluster
            .change(Command::PutStanding { standing: Box::new(standing) })
            .await?
            .map(drop)
            .map_err(|why| rejected(&why))
    };
    by.does(cluster.audit(), "put standing", &name, put).await
}

pub async fn change(
    cluster: &Cluster,
    by: &By,
    name: &str,
    change: v1::StandingChange,
) -> Result<(), Status> {
    let (action, of_always) = match change {
        v1::StandingChange::Unspecified => return Err(convert::InvalidMessage::Missing("change").into()),
        v1::StandingChange::Stop => ("stop standing", AlwaysChange::Stop),
        v1::StandingChange::Start => ("start standing", AlwaysChange::Start),
        v1::StandingChange::Remove => ("remove standing", AlwaysChange::Remove),
    };
    if change == v1::StandingChange::Remove && cluster.state().find_sync(name).is_ok() {
        // It may have a replication slot.
        return crate::syncs::change_sync(cluster, by, name, crate::syncs::SyncAction::Drop).await;
    }
    let changing = async {
        cluster.read_barrier().await?;
        if cluster.state().find_always_on(name).is_some() {
            return always::change(cluster, by, name, of_always).await;
        }
        let standing = cluster.state().find_standing(name).cloned().map_err(|why| rejected(&why.into()))?;
        Owned::standing(&standing).check(cluster, &by.principal, "change it")?;
        let name = name.to_owned();
        let command = match change {
            v1::StandingChange::Remove => Command::RemoveStanding { name },
            v1::StandingChange::Start => {
                let first_ms = Calendar::new(&standing.cron, &standing.time_zone)?.first_ms()?;
                Command::SetStandingDue { name, due_ms: standing.due_ms.or(Some(first_ms)) }
            }
            _ => Command::SetStandingDue { name, due_ms: None },
        };
        cluster.change(command).await?.map(drop).map_err(|why| rejected(&why))
    };
    by.does(cluster.audit(), action, name, changing).await
}

/// Makes it due now. After that run it follows its calendar again.
pub async fn run_now(cluster: &Cluster, by: &By, name: &str) -> Result<(), Status> {
    let starting = async {
        cluster.read_barrier().await?;
        let state = cluster.state();
        let standing = state.find_standing(name).map_err(|why| rejected(&why.into()))?;
        Owned::standing(standing).check(cluster, &by.principal, "run it")?;
        if standing.due_ms.is_none() {
            return Err(status(
                Code::FailedPrecondition,
                "the schedule is paused".to_owned(),
                "resume it first",
            ));
        }
        let command = Command::SetStandingDue { name: name.to_owned(), due_ms: Some(now_ms()) };
        cluster.change(command).await?.map(drop).map_err(|why| rejected(&why))
    };
    by.does(cluster.audit(), "run standing", name, starting).await
}

pub fn list(state: &ClusterState) -> v1::StandingList {
    let info = |standing: &Arc<Standing>| v1::StandingInfo {
        name: standing.spec.name.clone(),
        user: standing.spec.user.clone(),
        cron: standing.cron.clone(),
        time_zone: standing.time_zone.clone(),
        due_ms: standing.due_ms.unwrap_or(0),
        run: standing.run.as_ref().map(ToString::to_string).unwrap_or_default(),
        run_state: standing
            .run
            .as_ref()
            .and_then(|id| state.application(id))
            .map_or(0, |run| v1::ApplicationState::from(run.state).into()),
        missed: standing.missed.clone(),
        has_old_dialect: standing.spec.has_old_dialect(),
        ..Default::default()
    };
    let scripts = state.always_on().filter(|one| one.sync.is_none()).map(|one| always::info(state, one));
    let mut standing: Vec<_> = state.standing().map(info).chain(scripts).collect();
    standing.sort_by(|one, other| one.name.cmp(&other.name));
    v1::StandingList { standing }
}
