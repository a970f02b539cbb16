//! Why a master has refused something.

use firesteel_proto::refusal::refusal;
use firesteel_proto::v1::{ApplicationState, Reason};
use tonic::Status;

/// What is submitted is not there: another master took it.
pub fn is_not_uploaded(status: &Status) -> bool {
    refusal(status).is_some_and(|refusal| refusal.reason() == Reason::NotUploaded)
}

/// The application has been killed already.
pub fn is_killed(status: &Status) -> bool {
    refusal(status).is_some_and(|refusal| {
        refusal.reason() == Reason::Ended && refusal.state() == ApplicationState::Killed
    })
}

/// The application is not held, or not any more.
pub fn is_not_held(status: &Status) -> bool {
    refusal(status).is_some_and(|refusal| refusal.reason() == Reason::NotHeld)
}

#[cfg(test)]
mod tests {
    use super::*;
    use firesteel_proto::refusal::refused;

    #[test]
    fn reasons_are_told_apart_whatever_the_words() {
        let killed = Some(firesteel_common::ApplicationState::Killed);
        for (status, expected) in [
            (refused("x", Reason::NotUploaded, None), (true, false, false)),
            (refused("x", Reason::Ended, killed), (false, true, false)),
            (refused("KILLED already ended", Reason::Ended, None), (false, false, false)),
            (refused("x", Reason::NotHeld, None), (false, false, true)),
        ] {
            assert_eq!((is_not_uploaded(&status), is_killed(&status), is_not_held(&status)), expected);
        }
    }
}
