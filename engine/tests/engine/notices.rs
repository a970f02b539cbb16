use datafusion::prelude::SessionContext;
use firesteel_engine::driver::progress::ProgressBoard;
use firesteel_engine::notices::{Notices, say};

#[test]
fn a_notice_is_told_once_and_stays_beside_those_of_the_fleet() {
    let board = ProgressBoard::default();
    let told = board.clone();
    let session = SessionContext::new();
    Notices::attach(&session, move |notice| told.notice(notice));
    board.set_notices(vec!["executor 1 does not answer".to_owned()]);
    say(&session.state(), "orders: notes.txt is no part of it");
    say(&session.state(), "orders: notes.txt is no part of it");
    assert_eq!(board.picture().notices, ["executor 1 does not answer", "orders: notes.txt is no part of it"]);
    board.set_notices(Vec::new());
    assert_eq!(board.picture().notices, ["orders: notes.txt is no part of it"]);
}
