use firesteel_master::access::*;
use firesteel_security::Access;

#[test]
fn levels_include_each_other() {
    let operator = Principal { access: Access::Operate, ..Principal::anonymous() };
    assert!(operator.may(Access::View) && operator.may(Access::Operate) && !operator.may(Access::Admin));
}

#[test]
fn only_an_admin_acts_for_another_user_who_is_no_admin() {
    let acting =
        |access, wanted| Principal { name: "superset".to_owned(), access }.acting_for("bob", wanted).ok();
    let bob = Principal { name: "bob".to_owned(), access: Access::Operate };
    assert_eq!(acting(Access::Admin, Access::Operate), Some(bob));
    assert_eq!(acting(Access::Admin, Access::Admin), None);
    assert_eq!(acting(Access::Operate, Access::View), None);
}
