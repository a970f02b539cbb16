use super::*;
use proptest::prelude::*;

const SMALL: Resources = Resources::new(1, 1024);
const LARGE: Resources = Resources::new(4, 8192);

/// A manager and a master that do what they are told.
struct Lab {
    allocator: Allocator,
    demand: Demand,
    containers: BTreeMap<u32, ContainerState>,
    sizes: BTreeMap<u32, Resources>,
    now: Duration,
}

impl Lab {
    fn new(executors: u32) -> Self {
        Self {
            allocator: Allocator::new(Policy::of(&SparkConf::default()).unwrap()),
            demand: Demand { executors, size: SMALL, workers: BTreeMap::new() },
            containers: BTreeMap::new(),
            sizes: BTreeMap::new(),
            now: Duration::ZERO,
        }
    }

    fn running(executors: u32) -> Self {
        let mut lab = Self::new(executors);
        lab.look();
        (1..=executors).for_each(|number| lab.register(number));
        lab.look();
        lab
    }

    fn look(&mut self) -> Vec<Action> {
        let listed =
            self.containers.iter().map(|(&number, state)| Container { number, state: state.clone() });
        let actions = self.allocator.look(&self.demand, &Vec::from_iter(listed), self.now);
        for action in &actions {
            match *action {
                Action::Request(number, size) => {
                    assert!(self.sizes.insert(number, size).is_none(), "{number} is used twice");
                    self.containers.insert(number, ContainerState::Pending(None));
                }
                Action::Release(number) => drop(self.containers.remove(&number)),
                Action::Drain(number) => self.worker(number).status = WorkerStatus::Draining,
                Action::Undrain(number) => self.worker(number).status = WorkerStatus::Alive,
                _ => {}
            }
        }
        actions
    }

    fn worker(&mut self, number: u32) -> &mut Worker {
        self.demand.workers.get_mut(&number).unwrap()
    }

    fn register(&mut self, number: u32) {
        self.containers.insert(number, ContainerState::Running);
        self.demand.workers.insert(number, Worker { has_executor: true, ..Worker::default() });
    }

    fn end(&mut self, number: u32, is_failure: bool) {
        self.containers.insert(number, ContainerState::Ended { cause: "it ended".to_owned(), is_failure });
    }

    fn block(&mut self, number: u32, is_error: bool) {
        let obstacle = Obstacle { cause: "it is blocked".to_owned(), is_error };
        self.containers.insert(number, ContainerState::Pending(Some(obstacle)));
    }

    fn refuse(&mut self, numbers: &[u32], error: &ManagerError) -> Vec<Action> {
        self.containers.retain(|number, _| !numbers.contains(number));
        self.allocator.refused(numbers, error, self.now)
    }
}

fn notice(text: &str) -> Action {
    Action::Notice(text.to_owned())
}

fn has_failed(actions: &[Action]) -> bool {
    actions.iter().any(|action| matches!(action, Action::Fail(_)))
}

#[test]
fn the_first_query_waits_for_most_executors_but_not_for_ever() {
    let mut lab = Lab::new(5);
    assert_eq!(lab.look(), Vec::from_iter((1..=5).map(|number| Action::Request(number, SMALL))));
    (1..=3).for_each(|number| lab.register(number));
    assert_eq!(lab.look(), []);
    lab.register(4);
    assert_eq!(lab.look(), [Action::Start]);
    assert_eq!(lab.look(), []);

    let mut lab = Lab::new(5);
    lab.look();
    lab.now = Duration::from_secs(30);
    assert_eq!(lab.look(), [Action::Start]);
}

#[test]
fn a_lost_container_is_replaced_at_once() {
    let mut lab = Lab::running(2);
    lab.end(1, true);
    assert_eq!(
        lab.look(),
        [Action::Release(1), Action::Drain(1), notice("it ended"), Action::Request(3, SMALL)]
    );
    assert_eq!(lab.allocator.last_failure(), Some("it ended"));
}

#[test]
fn failures_are_bounded_and_forgotten_and_preemption_is_none() {
    let fail = |lab: &mut Lab, is_failure| {
        let number = *lab.containers.keys().next().unwrap();
        lab.end(number, is_failure);
        has_failed(&lab.look())
    };

    let mut lab = Lab::running(2);
    assert!((0..20).all(|_| !fail(&mut lab, false)));
    assert!((0..3).all(|_| !fail(&mut lab, true)));
    lab.now += Duration::from_secs(3600);
    assert!((0..3).all(|_| !fail(&mut lab, true)));
    assert!(fail(&mut lab, true));

    let mut never_ran = Lab::new(100);
    never_ran.look();
    assert_eq!([(); 3].map(|()| fail(&mut never_ran, true)), [false, false, true]);
}

#[test]
fn a_full_cluster_is_waited_for_and_a_missing_image_is_not() {
    for is_error in [false, true] {
        let mut lab = Lab::new(1);
        lab.look();
        lab.block(1, is_error);
        assert_eq!(lab.look(), [notice("it is blocked")]);
        assert_eq!(lab.look(), []);
        lab.now += OBSTACLE_PATIENCE;
        assert_eq!(has_failed(&lab.look()), is_error);
    }
}

#[test]
fn a_quota_costs_executors_and_only_with_none_the_application() {
    let quota = ManagerError::QuotaExceeded("exceeded quota".to_owned());
    let mut lab = Lab::new(3);
    lab.look();
    assert_eq!(lab.refuse(&[2, 3], &quota), [notice("exceeded quota")]);
    lab.register(1);
    assert_eq!(lab.look(), [Action::Start]);
    lab.now += REFUSAL_PAUSE;
    assert_eq!(lab.look(), [Action::Request(4, SMALL), Action::Request(5, SMALL)]);

    let mut lab = Lab::new(1);
    lab.look();
    assert!(!has_failed(&lab.refuse(&[1], &quota)));
    lab.now += OBSTACLE_PATIENCE;
    lab.look();
    assert!(has_failed(&lab.refuse(&[2], &quota)));

    let mut lab = Lab::new(1);
    lab.look();
    assert!(has_failed(&lab.refuse(&[1], &ManagerError::Forbidden("no right".to_owned()))));
}

#[test]
fn idle_workers_are_drained_and_come_back_before_new_ones() {
    let mut lab = Lab::running(3);
    lab.demand.executors = 1;
    assert_eq!(lab.look(), [], "the driver has not given them back yet");

    lab.worker(1).has_executor = false;
    lab.worker(2).has_executor = false;
    assert_eq!(lab.look(), [Action::Drain(2), Action::Drain(1)]);

    lab.worker(2).status = WorkerStatus::Left;
    lab.end(2, false);
    assert_eq!(lab.look(), [Action::Release(2)]);

    lab.demand.executors = 3;
    assert_eq!(lab.look(), [Action::Undrain(1), Action::Request(4, SMALL)]);
}

#[test]
fn a_script_that_sets_another_size_gets_other_containers() {
    let mut lab = Lab::new(2);
    lab.look();
    lab.register(1);
    lab.demand.size = LARGE;
    assert_eq!(
        lab.look(),
        [Action::Drain(1), Action::Release(2), Action::Request(3, LARGE), Action::Request(4, LARGE)]
    );
}

#[derive(Debug, Clone)]
enum Event {
    Want(u32, bool),
    Register(usize),
    Preempt(usize),
    Delete(usize),
    Exclude(usize),
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        (0..8u32, any::<bool>()).prop_map(|(count, is_large)| Event::Want(count, is_large)),
        any::<usize>().prop_map(Event::Register),
        any::<usize>().prop_map(Event::Preempt),
        any::<usize>().prop_map(Event::Delete),
        any::<usize>().prop_map(Event::Exclude),
    ]
}

proptest! {
    #[test]
    fn whatever_happens_the_containers_settle_at_the_demand(events in prop::collection::vec(event(), 0..60)) {
        let mut lab = Lab::new(2);
        for event in events {
            let numbers = Vec::from_iter(lab.containers.keys().copied());
            let pick = |index: usize| numbers.get(index % numbers.len().max(1)).copied();
            match event {
                Event::Want(count, is_large) => {
                    lab.demand.executors = count;
                    lab.demand.size = if is_large { LARGE } else { SMALL };
                }
                Event::Register(index) => {
                    let starting = pick(index).filter(|number| !lab.demand.workers.contains_key(number));
                    starting.into_iter().for_each(|number| lab.register(number));
                }
                Event::Preempt(index) => pick(index).into_iter().for_each(|number| lab.end(number, false)),
                Event::Delete(index) => drop(pick(index).map(|number| lab.containers.remove(&number))),
                Event::Exclude(index) => {
                    if let Some(worker) = pick(index).and_then(|number| lab.demand.workers.get_mut(&number)) {
                        worker.is_excluded = true;
                    }
                }
            }

            let may_keep_data = |(number, state): (&u32, &ContainerState)| {
                (*state == ContainerState::Running).then_some(*number)
            };
            let running = Vec::from_iter(lab.containers.iter().filter_map(may_keep_data));
            prop_assert!(!has_failed(&lab.look()));
            prop_assert!(running.iter().all(|number| lab.containers.contains_key(number)), "a worker was stopped");
        }

        for _ in 0..3 {
            for number in Vec::from_iter(lab.containers.keys().copied()) {
                let worker = lab.demand.workers.entry(number).or_default();
                worker.has_executor = false;
                lab.containers.insert(number, ContainerState::Running);
                if worker.status == WorkerStatus::Draining {
                    worker.status = WorkerStatus::Left;
                    lab.end(number, false);
                }
            }
            lab.look();
        }
        prop_assert_eq!(lab.containers.len(), lab.demand.executors as usize);
        prop_assert!(lab.containers.keys().all(|number| lab.sizes[number] == lab.demand.size));
    }
}
