//! Owners and grants in the cluster's warehouse, by which the engine checks statements and the files that it opens.

use crate::sync::EVERYBODY;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The hidden property of a table or database with its grants: `SELECT *,MODIFY ben`.
pub const GRANTS_PROPERTY: &str = "firesteel.table.grants";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Privilege {
    Select,
    Modify,
    /// Of tables, views and functions in a database.
    Create,
    /// All that an owner may.
    Manage,
}

impl Privilege {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Select => "SELECT",
            Self::Modify => "MODIFY",
            Self::Create => "CREATE",
            Self::Manage => "MANAGE",
        }
    }

    pub fn parse(word: &str) -> Option<Self> {
        [Self::Select, Self::Modify, Self::Create, Self::Manage].into_iter().find(|own| own.as_str() == word)
    }

    fn includes(self, other: Self) -> bool {
        self == other || self == Self::Manage || (self, other) == (Self::Modify, Self::Select)
    }
}

/// The access control list of a table, view or database.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Acl {
    pub owner: Option<String>,
    pub grants: BTreeSet<(String, Privilege)>,
}

impl Acl {
    /// A grant that cannot be read gives nothing.
    pub fn of(owner: Option<&str>, properties: &BTreeMap<String, String>) -> Self {
        let grant = |text: &str| {
            let (privilege, user) = text.split_once(' ')?;
            Some((user.to_owned(), Privilege::parse(privilege)?))
        };
        let grants = properties.get(GRANTS_PROPERTY).into_iter().flat_map(|all| all.split(','));
        Self { owner: owner.map(str::to_owned), grants: grants.filter_map(grant).collect() }
    }

    pub fn store(self, owner: &mut Option<String>, properties: &mut BTreeMap<String, String>) {
        *owner = self.owner;

        let grants = self.grants.iter().map(|(user, privilege)| format!("{} {user}", privilege.as_str()));
        match Vec::from_iter(grants).join(",") {
            text if text.is_empty() => properties.remove(GRANTS_PROPERTY),
            text => properties.insert(GRANTS_PROPERTY.to_owned(), text),
        };
    }

    pub fn allows(&self, user: &str, privilege: Privilege) -> bool {
        self.owner.as_deref() == Some(user)
            || self.grants.iter().any(|(to, own)| (to == user || to == EVERYBODY) && own.includes(privilege))
    }
}

/// Who has submitted an application, as the masters know it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplicationUser {
    pub name: String,
    pub is_admin: bool,
    /// The cluster's warehouse, if its owners and grants count.
    pub guarded_warehouse: Option<String>,
    /// Whether the application's engine gets that warehouse's files: see [`crate::ApplicationSpec::has_trusted_driver`].
    #[serde(default)]
    pub is_trusted: bool,
}

impl ApplicationUser {
    /// By the lists of an object and of its database. What nobody owns is open to all.
    pub fn may(&self, privilege: Privilege, lists: &[&Acl]) -> bool {
        self.is_admin
            || lists.iter().all(|list| list.owner.is_none())
            || lists.iter().any(|list| list.allows(&self.name, privilege))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn acl(owner: Option<&str>, grants: &str) -> Acl {
        Acl::of(owner, &[(GRANTS_PROPERTY.to_owned(), grants.to_owned())].into())
    }

    #[test]
    fn a_user_has_what_the_table_or_its_database_gives() {
        let ben = ApplicationUser { name: "ben".to_owned(), ..Default::default() };
        let ana = Some("ana");
        for (table, database, expected) in [
            (acl(ana, ""), acl(None, ""), ""),
            (acl(None, ""), acl(ana, "CREATE ben"), ""),
            (acl(ana, "MANAGE benny,LATER ben,ben"), acl(ana, ""), ""),
            (acl(ana, "SELECT *"), acl(ana, ""), "SELECT"),
            (acl(ana, ""), acl(ana, "MODIFY ben"), "SELECT MODIFY"),
            (acl(ana, ""), acl(Some("ben"), ""), "SELECT MODIFY MANAGE"),
            (acl(None, ""), acl(None, ""), "SELECT MODIFY MANAGE"),
        ] {
            let all = [Privilege::Select, Privilege::Modify, Privilege::Manage];
            let held = all.into_iter().filter(|privilege| ben.may(*privilege, &[&table, &database]));
            assert_eq!(Vec::from_iter(held.map(Privilege::as_str)).join(" "), expected, "{table:?}");
        }
    }
}
