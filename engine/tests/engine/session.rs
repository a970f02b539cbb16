use datafusion::config::ConfigOptions;
use firesteel_engine::session::config;
use firesteel_engine::session::option_header::{apply, encode};
use firesteel_engine::settings::{Rule, Settings, StatementSettings, is_on};
use http::HeaderValue;

#[test]
fn changed_options_travel_and_defaults_do_not() {
    let mut sent = ConfigOptions::new();
    sent.set("datafusion.execution.batch_size", "77").unwrap();
    sent.set("datafusion.execution.time_zone", "Europe/Prague & ž").unwrap();
    let headers = encode(&sent).unwrap();
    assert!(headers.values().map(HeaderValue::len).sum::<usize>() < 200, "only what differs travels");
    let mut received = ConfigOptions::new();
    apply(&headers, &mut received).unwrap();
    assert_eq!(received.execution.batch_size.get(), 77);
    assert_eq!(received.execution.time_zone.as_deref(), Some("Europe/Prague & ž"));
}

#[test]
fn a_rule_that_is_switched_off_is_off_in_tasks_too() {
    let mut sent = config(&Settings::default(), 2).unwrap();
    sent.options_mut().set("firesteel.optimizer.excludedRules", "FastJoins").unwrap();

    let mut received = ConfigOptions::new();
    apply(&encode(sent.options()).unwrap(), &mut received).unwrap();
    assert_eq!([Rule::FastJoins, Rule::FastSort].map(|rule| is_on(rule, &received)), [false, true]);
}

/// An option reaches the statements that follow, and says of all other settings where they belong.
#[test]
fn the_pool_of_statements_is_an_option_of_the_session() {
    let mut config = config(&Settings::default(), 2).unwrap();
    let options = config.options_mut();
    let pool = |options: &ConfigOptions| {
        options.extensions.get::<StatementSettings>().unwrap().scheduler_pool.clone()
    };
    assert_eq!(pool(options), "default");

    options.set("firesteel.scheduler.pool", "Reports").unwrap();
    assert_eq!(pool(options), "Reports");
    let error = options.set("firesteel.execution.mode", "staged").unwrap_err().to_string();
    assert!(error.contains("--conf firesteel.execution.mode=staged"), "{error}");
}
