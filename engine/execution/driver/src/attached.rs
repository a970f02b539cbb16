//! What every kind of driver begins with: a line to the master.

use super::link::{Link, LinkError, MasterView};
use super::local_link::LocalLink;
use super::progress::ProgressBoard;
use crate::error::ClientError;
use firesteel_common::local::LocalMaster;
use firesteel_common::{ProgramLaunch, Secret};
use firesteel_proto::v1::{ApplicationState, ExecutorWish};
use firesteel_runtime::transport::{ApplicationChannels, InvalidToken};
use firesteel_security::ApplicationSecurity;
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::watch;

/// A commit waits for an election without a word.
const SILENT_WAIT: Duration = Duration::from_secs(5);

/// Masters of an older release never answer an exclusion.
const EXCLUSION_PATIENCE: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub struct Attached {
    pub security: Option<ApplicationSecurity>,
    pub board: ProgressBoard,
    pub view: watch::Receiver<MasterView>,
    line: Line,
}

#[derive(Clone)]
enum Line {
    Master(Box<Link>),
    Local(LocalLink),
}

impl Attached {
    /// Asks for so many executors; with `None` for those that the application was submitted for.
    pub fn to_master(launch: &ProgramLaunch, executors: Option<u32>) -> Result<Self, ClientError> {
        let security = ApplicationSecurity::of(&launch.token, launch.authorities.as_ref())?;
        let board = ProgressBoard::default();
        if let Ok(Some(master)) = LocalMaster::parse(&launch.master) {
            let local = LocalLink::start(master, &launch.scratch_dir, board.clone());
            return Ok(Self { security, board, view: local.views.subscribe(), line: Line::Local(local) });
        }
        let link = Link::new(
            launch.master.parse()?,
            security.as_ref(),
            launch.application.clone(),
            launch.token.clone(),
            board.clone(),
        );
        if let Some(user) = launch.user.clone() {
            firesteel_runtime::store::guard_files(&user)?;
            link.clone().caller(user).install();
        }

        Ok(Self {
            security,
            board,
            view: link.clone().asking_for(executors).start(),
            line: Line::Master(Box::new(link)),
        })
    }

    /// In local mode. Whoever begins the first session starts the executor.
    pub fn local(&self) -> Option<&LocalLink> {
        match &self.line {
            Line::Master(_) => None,
            Line::Local(local) => Some(local),
        }
    }

    /// To the application's executors and workers.
    pub(crate) fn channels(
        &self,
        token: &Secret,
        network: Handle,
    ) -> Result<ApplicationChannels, InvalidToken> {
        let channels = ApplicationChannels::new(token, self.security.clone(), network)?;
        Ok(channels.in_process(self.local().map(|local| local.services.clone())))
    }

    /// Gives the application what its script has set. Returns once no executor is in view that was started without it.
    pub fn configure(&self, settings: BTreeMap<String, String>) -> BoxFuture<'_, Result<(), LinkError>> {
        Box::pin(async move {
            let Line::Master(link) = &self.line else { return Ok(()) };
            let ended = link.tell(settings, String::new()).await?.ended;
            let knows = |view: &MasterView, number: &u32| {
                view.executors
                    .iter()
                    .flatten()
                    .any(|executor| executor.number == *number && executor.state.is_final())
            };
            // The link ends only after it has said stop, which the first query hears.
            let _ = self
                .view
                .clone()
                .wait_for(|view| ended.iter().max().is_none_or(|last| knows(view, last)))
                .await;
            Ok(())
        })
    }

    /// Whether the application may still commit. A driver that is cut off cannot tell an outage of the masters from its
    /// own failure, after which a retry may write the same rows. So this waits until a leader answers.
    pub(crate) async fn may_commit(&self) -> bool {
        let Line::Master(link) = &self.line else { return true };
        let mut has_ended = std::pin::pin!(link.has_ended());
        let answer = match tokio::time::timeout(SILENT_WAIT, &mut has_ended).await {
            Ok(answer) => answer,
            Err(_) => {
                // A notice would travel through the masters.
                tracing::warn!("no master leads, so a write waits with its commit");
                has_ended.await
            }
        };
        answer.is_ok_and(|has_ended| !has_ended)
    }

    /// Changes what the driver wants of executors. The wish is said whole, so it keeps what was released until that has ended.
    pub fn wish(&self, change: impl FnOnce(&mut ExecutorWish)) {
        let Line::Master(link) = &self.line else { return };
        let live = self.live_executors();
        link.wish.send_if_modified(|told| {
            let before = told.clone().unwrap_or_default();
            let mut wish = before.clone();
            wish.released.retain(|number| live.contains(number));
            change(&mut wish);
            let is_news = wish != before;
            if is_news {
                *told = Some(wish);
            }
            is_news
        });
    }

    fn live_executors(&self) -> Vec<u32> {
        let view = self.view.borrow();
        view.executors
            .iter()
            .flatten()
            .filter(|executor| !executor.state.is_final())
            .map(|executor| executor.number)
            .collect()
    }

    /// Returns the wish that brings as many back; `None` where the masters take none. Cached tables stay on the workers.
    pub fn give_executors_back(&self) -> Option<ExecutorWish> {
        let (released, view) = (self.live_executors(), self.view.borrow().clone());
        if !view.is_elastic || released.is_empty() {
            return None;
        }
        self.wish(|wish| (wish.maximum, wish.released) = (Some(0), released.clone()));
        Some(ExecutorWish { maximum: Some(view.target), released, ..ExecutorWish::default() })
    }

    /// Returns once no executor is in view that was given back.
    pub async fn ask_for_executors(&self, asked: ExecutorWish) {
        self.wish(|wish| wish.maximum = asked.maximum);
        let are_gone = |view: &MasterView| {
            view.executors
                .iter()
                .flatten()
                .all(|executor| executor.state.is_final() || !asked.released.contains(&executor.number))
        };
        let _ = self.view.clone().wait_for(are_gone).await;
    }

    /// The masters take none from an application that has ended, and operators would never see it. An executor with notice shows that they
    /// have heard.
    async fn wait_for_exclusions(&self) {
        let Line::Master(link) = &self.line else { return };
        let excluded = link.wish.borrow().as_ref().map(|wish| wish.excluded.clone()).unwrap_or_default();
        let have_heard = |view: &MasterView| {
            let mut staying =
                view.executors.iter().flatten().filter(|e| !e.state.is_final() && !e.has_notice);
            !staying.any(|executor| excluded.iter().any(|worker| worker.worker_id == executor.worker))
        };
        let _ = tokio::time::timeout(EXCLUSION_PATIENCE, self.view.clone().wait_for(have_heard)).await;
    }

    /// Ends the application with a word on why.
    pub fn finish<'a>(&'a self, success: bool, message: &'a str) -> BoxFuture<'a, Result<(), LinkError>> {
        Box::pin(async move {
            self.wait_for_exclusions().await;
            match &self.line {
                Line::Master(link) => return link.finish(success, message).await,
                Line::Local(local) if success => local.report(ApplicationState::Finished, message),
                Line::Local(local) => local.report(ApplicationState::Failed, message),
            }
            Ok(())
        })
    }

    /// Returns once a master has the picture of the jobs as they are now. `failure`: a script's exception, or nothing.
    pub fn report(&self, failure: String) -> BoxFuture<'_, Result<(), LinkError>> {
        Box::pin(async move {
            self.wait_for_exclusions().await;
            match &self.line {
                Line::Master(link) => drop(link.tell(BTreeMap::new(), failure).await?),
                Line::Local(local) => local.report(ApplicationState::Running, ""),
            }
            Ok(())
        })
    }
}
