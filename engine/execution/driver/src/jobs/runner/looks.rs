//! Who is still there: executors whose calls broke, workers whose outputs could not be read.

use super::{Command, Runner};
use crate::fleet::Executor;
use crate::jobs::health::Cut;
use crate::jobs::hosts::{self, Absence, Answers, Reader, Route, Unread, Verdict};
use crate::jobs::query::ResultPlace;
use firesteel_common::exclusion::ExclusionReason;
use firesteel_engine_core::{AttemptId, Event, ExecutorId, Failure, JobId, Output, Place, WorkerKey};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::{Duration, Instant};

impl Runner {
    /// A call broke: is the executor gone, or only the call?
    pub(super) fn look_at_executor(&mut self, attempt: AttemptId, number: u32, message: String) {
        if !self.executors.contains_key(&number) {
            return self.tell(Event::Failed { attempt, failure: Failure::ExecutorGone(message) });
        }
        if let Some(waiting) = self.probes.get_mut(&number) {
            waiting.push((attempt, message));
            return;
        }
        self.probes.insert(number, vec![(attempt, message)]);
        self.probe_executor(number);
    }

    fn probe_executor(&self, number: u32) {
        let address = self.executors.get(&number).map(|executor| executor.address.clone());
        let (Some(address), Some(own)) = (address, self.own.upgrade()) else { return };
        let reach = self.reach.clone();
        tokio::spawn(async move {
            let alive = reach.answers(&address).await;
            let _ = own.send(Command::Probed { executor: number, alive });
        });
    }

    /// An output could not be read: is it alone, or is everything lost that its worker has, or nothing?
    pub(super) fn look_at_host(&mut self, unread: Unread) {
        let worker = match self.scheduler.output(unread.attempt.task) {
            Some((current, Output { place: Place::Worker(worker), .. })) if current == unread.attempt => {
                worker.as_str().to_owned()
            }
            // Already replaced, or never a file. Who is cut off from whom is worth knowing all the same.
            _ => match &unread.cut {
                Some(cut) => cut.source.clone(),
                None => return self.settle(unread, false),
            },
        };
        if let Some(absence) = self.absences.get_mut(&worker) {
            absence.unread.push(unread);
        } else if self.hosts.contains_key(&worker) {
            self.absences.insert(worker.clone(), Absence { unread: vec![unread], away_since: None });
            self.probe_host(worker, Duration::ZERO);
        } else {
            self.settle(unread, false);
        }
    }

    fn probe_host(&self, worker: String, after: Duration) {
        let (Some(host), Some(own)) = (self.hosts.get(&worker).cloned(), self.own.upgrade()) else { return };
        let on_it = self.executors.values().filter(|e| e.worker == worker);
        let executors: Vec<String> = on_it.map(|e| e.address.clone()).collect();
        let (channels, reach) = (self.channels.clone(), self.reach.clone());
        let application = self.application.to_string();
        tokio::spawn(async move {
            tokio::time::sleep(after).await;
            let answers = hosts::look(&channels, &reach, &host, &executors, application).await;
            let _ = own.send(Command::HostProbed { worker, answers });
        });
    }

    pub(super) fn host_probed(&mut self, worker: String, answers: Answers) {
        // Without one, the master has given the worker up meanwhile.
        let Some(absence) = self.absences.get_mut(&worker) else { return };
        let verdict = hosts::judge(answers, absence.away_since.map(|since| since.elapsed()));
        if verdict == Verdict::Open {
            if absence.away_since.is_none() {
                absence.away_since = Some(Instant::now());
                tracing::warn!("worker {worker} does not answer, but its executors do: waiting for it");
            }
            return self.probe_host(worker, hosts::LOOK_AGAIN);
        }
        if verdict == Verdict::Lost {
            let cuts = absence.unread.iter().filter_map(|unread| unread.cut.clone()).collect();
            self.exclude_for(cuts);
        }
        let is_excluded = verdict == Verdict::Closed && self.exclude(&worker, ExclusionReason::PortClosed);
        if !is_excluded && matches!(verdict, Verdict::AllLost | Verdict::Closed) {
            tracing::warn!("the map outputs of worker {worker} are lost: it does not answer");
            let reason = "it does not answer".to_owned();
            self.tell(Event::WorkerLost { worker: WorkerKey::from(worker.as_str()), reason });
            // Its executors count as lost with it. Those that answer nevertheless get tasks again.
            let on_it = self.executors.values().filter(|e| e.worker == worker);
            for number in on_it.map(|e| e.number).collect::<Vec<_>>() {
                self.probe_executor(number);
            }
        }
        if let Some(absence) = self.absences.get_mut(&worker).filter(|_| verdict != Verdict::Lost) {
            // The driver does not reach it either, so it is no cut between two workers.
            absence.unread.iter_mut().for_each(|unread| unread.cut = None);
        }
        self.settle_all(&worker, verdict == Verdict::There);
    }

    /// Tasks have not reached a worker that the driver reaches.
    fn exclude_for(&mut self, cuts: Vec<Cut>) {
        for cut in &cuts {
            if !self.is_explained(cut)
                && let Some(worker) = self.health.note(cut, Instant::now())
            {
                self.exclude(&worker, ExclusionReason::CutOff);
            }
        }
        for cut in BTreeSet::from_iter(cuts).into_iter().filter(|cut| !self.is_explained(cut)) {
            self.probe_cut(cut);
        }
    }

    fn is_explained(&self, cut: &Cut) -> bool {
        [&cut.reader, &cut.source].iter().any(|end| self.reach.fleet().excludes(end))
    }

    /// Does a third host reach the source, and does the reader reach the third?
    fn probe_cut(&self, cut: Cut) {
        let Some(own) = self.own.upgrade() else { return };
        let route = |reader: &String, source: &String| {
            let executor = self.executors.values().find(|executor| executor.worker == *reader)?;
            let ends = Cut { reader: reader.clone(), source: source.clone() };
            Some(Route { ends, executor: executor.address.clone(), target: self.hosts.get(source)?.clone() })
        };
        let mut workers = self.executors.values().map(|executor| &executor.worker);
        let third = workers.find(|worker| ![&cut.reader, &cut.source].contains(worker));
        let routes = third.map(|third| [route(third, &cut.source), route(&cut.reader, third)]);
        let routes = Vec::from_iter(routes.into_iter().flatten().flatten());

        let channels = self.channels.clone();
        tokio::spawn(async move {
            let found = hosts::cut_routes(&channels, routes).await;
            let _ = own.send(Command::CutProbed { cut, found });
        });
    }

    pub(super) fn cut_probed(&mut self, cut: &Cut, mut found: Vec<Cut>) {
        found.retain(|further| !self.is_explained(further));
        if !self.is_explained(cut)
            && let Some(worker) = self.health.note_probe(cut, &found, Instant::now())
        {
            self.exclude(&worker, ExclusionReason::CutOff);
        }
    }

    /// Leaves a worker out with its executors and outputs, unless the application cannot do without it.
    fn exclude(&mut self, worker: &str, reason: ExclusionReason) -> bool {
        let is_excluded = self.reach.exclude(worker, reason);
        self.give_up_excluded();
        is_excluded
    }

    /// Whoever has excluded a worker, nobody shall wait for its outputs.
    fn give_up_excluded(&mut self) {
        let mut exclusions = self.reach.fleet().exclusions().clone();
        exclusions.retain(|_, exclusion| !exclusion.reason.spares_outputs());
        let before = std::mem::replace(&mut self.given_up, BTreeSet::from_iter(exclusions.keys().cloned()));
        for (worker, exclusion) in exclusions.into_iter().filter(|(worker, _)| !before.contains(worker)) {
            self.executors.retain(|_, executor| executor.worker != worker);
            let reason = exclusion.reason.in_words().to_owned();
            self.tell(Event::WorkerLost { worker: WorkerKey::from(worker.as_str()), reason });
        }
    }

    /// It is known whether the outputs are there that could not be read from a worker.
    fn settle_all(&mut self, worker: &str, are_there: bool) {
        let absence = self.absences.remove(worker);
        for unread in absence.into_iter().flat_map(|absence| absence.unread) {
            self.settle(unread, are_there);
        }
    }

    fn settle(&mut self, unread: Unread, is_there: bool) {
        let Unread { attempt: lost, message, reader, cut } = unread;
        match reader {
            Reader::CachedScan => {
                // Until one end of a cut is excluded, the table would be made again on the same hosts.
                let may_pass = cut.is_some_and(|cut| {
                    self.hosts.contains_key(&cut.source) && !self.given_up.contains(&cut.source)
                });
                let failure = if is_there || may_pass { Failure::Interrupted } else { Failure::Fatal };
                self.tell(Event::Failed { attempt: lost, failure: failure(message) });
            }
            Reader::Task(attempt) => {
                let failure = match is_there {
                    true => Failure::Interrupted(message),
                    false => Failure::FetchFailed { lost, message },
                };
                self.tell(Event::Failed { attempt, failure });
            }
            Reader::Driver(answer) => {
                if !is_there {
                    self.tell(Event::FetchFailed { lost, message });
                }
                // The query may have ended.
                let _ = answer.send(is_there);
            }
        }
    }

    pub(super) fn fleet(&mut self, hosts: BTreeMap<String, String>) {
        self.give_up_excluded();
        // One that has not been met may be of another build, or outside of the driver's shadow.
        let mut executors = self.reach.running();
        executors.retain(|executor| self.reach.fleet().knows(executor.number));
        let gone: Vec<String> = self.hosts.keys().filter(|w| !hosts.contains_key(*w)).cloned().collect();
        let moved: Vec<JobId> = match self.hosts == hosts {
            true => Vec::new(),
            false => self.jobs.keys().copied().collect(),
        };
        self.hosts = hosts;
        for job in moved {
            // Locations are told by their number.
            if let Some(job) = self.jobs.get_mut(&job) {
                job.inputs.clear();
                let hosts = &self.hosts;
                job.news.send_modify(|news| {
                    for (_, place) in news.results.values_mut() {
                        if let ResultPlace::Worker { worker, address } = place
                            && let Some(now) = hosts.get(worker)
                        {
                            address.clone_from(now);
                        }
                    }
                });
            }
        }
        for worker in gone {
            let reason = "the master has given it up".to_owned();
            self.tell(Event::WorkerLost { worker: WorkerKey::from(worker.as_str()), reason });
            self.settle_all(&worker, false);
        }
        let finishing = self.reach.fleet().finishing();
        let before = std::mem::replace(&mut self.finishing, finishing.clone());
        let now: HashSet<u32> = executors.iter().map(|e| e.number).chain(finishing.iter().copied()).collect();
        let lost: Vec<u32> = self.executors.keys().filter(|n| !now.contains(n)).copied().collect();
        for number in lost {
            self.executors.remove(&number);
            let reason = "it has ended or is out of reach".to_owned();
            self.tell(Event::ExecutorLost { executor: ExecutorId(number), reason });
        }
        for executor in executors {
            if self.executors.insert(executor.number, executor.clone()).is_none() {
                self.executor_up(&executor);
            }
        }
        for number in before.symmetric_difference(&finishing) {
            if let Some(executor) = self.executors.get(number).cloned() {
                self.executor_up(&executor);
            }
        }
    }

    pub(super) fn executor_up(&mut self, executor: &Executor) {
        let worker = WorkerKey::from(executor.worker.as_str());
        let slots = if self.allocating.retiring.contains(&executor.number)
            || self.finishing.contains(&executor.number)
        {
            0
        } else {
            executor.resources.cores.max(1)
        };
        self.tell(Event::ExecutorUp { executor: ExecutorId(executor.number), worker, slots });
    }
}
