use firesteel_common::redact_arguments;

#[test]
fn arguments_that_look_like_keys_are_not_shown() {
    let mut arguments: Vec<String> = [
        "-x",
        "--api-key",
        "k",
        "--password=p",
        "token=t",
        "a=b",
        "--secret",
        "--next",
        "--url=jdbc:x:;pwd=p",
        "http://u:p@h",
    ]
    .map(str::to_owned)
    .into();
    redact_arguments(&mut arguments);
    let shown = [
        "-x",
        "--api-key",
        "***",
        "--password=***",
        "token=***",
        "a=b",
        "--secret",
        "--next",
        "--url=jdbc:x:;pwd=***",
        "http://u:***@h",
    ];
    assert_eq!(arguments, shown);
}
