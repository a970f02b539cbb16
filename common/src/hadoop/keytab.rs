//! Kerberos keytabs, in the format of MIT's library.

/// The setting with the keys of an application's principal: a keytab, in Base64.
pub const KEYTAB: &str = "firesteel.store.hadoop.kerberos.keytab";

const VERSION: [u8; 2] = [5, 2];

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidKeytab {
    #[error("it is no keytab, or it is damaged")]
    Damaged,
    #[error("it has no key of {wanted}, but of {}", .found.join(", "))]
    OtherPrincipals { wanted: String, found: Vec<String> },
}

/// A keytab with the keys of one principal, whose realm may be left out. The others' keys stay where they are.
pub fn of_principal(keytab: &[u8], principal: &str) -> Result<Vec<u8>, InvalidKeytab> {
    let mut rest = keytab.strip_prefix(&VERSION).ok_or(InvalidKeytab::Damaged)?;
    let mut kept = VERSION.to_vec();
    let mut found = Vec::new();
    while let Some((length, behind)) = rest.split_first_chunk().filter(|(length, _)| **length != [0; 4]) {
        let size = i32::from_be_bytes(*length);
        let entry;
        (entry, rest) =
            behind.split_at_checked(size.unsigned_abs() as usize).ok_or(InvalidKeytab::Damaged)?;
        // A negative size marks a deleted entry.
        if size < 0 {
            continue;
        }

        let (name, realm) = principal_of(entry).ok_or(InvalidKeytab::Damaged)?;
        let whole = format!("{name}@{realm}");
        if principal == name || principal == whole {
            kept.extend(length);
            kept.extend(entry);
        } else if !found.contains(&whole) {
            found.push(whole);
        }
    }

    match kept.len() > VERSION.len() {
        true => Ok(kept),
        false if found.is_empty() => Err(InvalidKeytab::Damaged),
        false => Err(InvalidKeytab::OtherPrincipals { wanted: principal.to_owned(), found }),
    }
}

/// An entry begins with the number of the name's parts, the realm, and those parts.
fn principal_of(entry: &[u8]) -> Option<(String, String)> {
    let (count, mut rest) = entry.split_first_chunk()?;
    let mut text = || {
        let (length, behind) = rest.split_first_chunk()?;
        let bytes;
        (bytes, rest) = behind.split_at_checked(u16::from_be_bytes(*length).into())?;
        Some(String::from_utf8_lossy(bytes).into_owned())
    };
    let realm = text()?;
    let parts = (0..u16::from_be_bytes(*count)).map(|_| text()).collect::<Option<Vec<_>>>()?;
    Some((parts.join("/"), realm))
}
