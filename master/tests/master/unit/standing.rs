use crate::small_cluster::spec;
use firesteel_master_core::{Command, Standing};
use firesteel_master_node::standing::{Calendar, advance};

const HOUR: u64 = 3_600_000;
/// 2026-10-25 00:00 UTC: in Berlin the hour from two to three comes twice.
const NIGHT: u64 = 1_792_886_400_000;

#[test]
fn a_time_that_the_clock_shows_twice_gives_one_run() {
    let calendar = Calendar::new("30 2 * * *", "Europe/Berlin").unwrap();
    assert_eq!(calendar.next_ms(NIGHT), Some(NIGHT + HOUR / 2));
    assert_eq!(calendar.next_ms(NIGHT + HOUR / 2 + 7), Some(NIGHT + 25 * HOUR + HOUR / 2));
    for (cron, zone) in [("", "UTC"), ("61 * * * *", "UTC"), ("daily", "UTC"), ("@daily", "Mars")] {
        assert!(Calendar::new(cron, zone).is_err(), "{cron} {zone}");
    }
}

#[test]
fn a_list_of_times_is_neither_skipped_nor_repeated_when_the_clocks_change() {
    // 2026-03-29 00:00 UTC: an hour later Berlin's clocks go from two to three.
    const SPRING: u64 = 1_774_742_400_000;
    let calendar = Calendar::new("30 2,14 * * *", "Europe/Berlin").unwrap();
    assert_eq!(calendar.next_ms(SPRING), Some(SPRING + HOUR));
    assert_eq!(calendar.next_ms(NIGHT + HOUR / 2), Some(NIGHT + 13 * HOUR + HOUR / 2));
}

#[test]
fn missed_times_give_one_run_and_a_clock_that_had_leapt_gives_none() {
    let step = |due_ms| {
        let (cron, time_zone) = ("@hourly".to_owned(), "UTC".to_owned());
        let standing = Standing {
            spec: spec().into(),
            cron,
            time_zone,
            timeout_ms: None,
            due_ms,
            run: None,
            missed: String::new(),
        };
        let Command::AdvanceStanding { next_ms, token, .. } = advance(&standing, NIGHT + 1)? else {
            return None;
        };
        Some((next_ms?, token.is_some()))
    };
    assert_eq!(step(Some(NIGHT - 50 * HOUR)), Some((NIGHT + HOUR, true)));
    assert_eq!(step(Some(NIGHT + 9000 * HOUR)), Some((NIGHT + HOUR, false)));
    assert_eq!((step(Some(NIGHT + HOUR)), step(None)), (None, None));
}
