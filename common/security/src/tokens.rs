//! The tokens of people: of each, only its hash, with a name, what it lets do, and until when.
//!
//! One line each: `NAME ACCESS SHA256 [UNTIL]`, UNTIL in seconds since 1970. A revoked token stays, with UNTIL 0, so that masters
//! can tell its user from one who has never had a token, as a proxy user. The file is read again when it has changed.

use crate::access::Access;
use firesteel_common::{Secret, hex};
use ring::digest::{SHA256, digest};
use ring::rand::{SecureRandom, SystemRandom};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

/// No sensible file is larger.
const FILE_BYTES_MAX: u64 = 1 << 20;
const NAME_LEN_MAX: usize = 64;

/// A person or a program of theirs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    pub name: String,
    pub access: Access,
    /// Seconds since 1970.
    pub until: Option<u64>,
}

impl User {
    pub(crate) const REVOKED: Option<u64> = Some(0);

    pub(crate) fn is_revoked(&self) -> bool {
        self.until == Self::REVOKED
    }
}

/// One line of the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub user: User,
    /// SHA-256 of the token, in hex.
    hash: String,
}

/// Why a token does not open anything.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Denied {
    #[error("the token is not known: it may have been revoked")]
    Unknown,
    #[error("the token of {0} has expired")]
    Expired(String),
    /// The reason is in the log.
    #[error("the masters' file of tokens cannot be read")]
    Unreadable,
}

#[derive(Debug, thiserror::Error)]
pub enum TokensError {
    #[error("cannot read {}: {source}", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    #[error("{}:{line}: not NAME ACCESS SHA256 [UNTIL]", path.display())]
    Line { path: PathBuf, line: usize },
    #[error("{0:?} is not a name: 1 to {NAME_LEN_MAX} letters, digits, dots, dashes, underscores")]
    Name(String),
}

/// 256 random bits in hex.
pub fn new_token() -> std::io::Result<Secret> {
    let mut bytes = [0; 32];
    SystemRandom::new()
        .fill(&mut bytes)
        .map_err(|_| std::io::Error::other("the operating system gives no random bytes"))?;
    Ok(Secret::new(hex(&bytes)))
}

/// What the file of tokens has in a token's place.
pub fn token_hash(token: &str) -> String {
    hex(digest(&SHA256, token.as_bytes()).as_ref())
}

fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

/// Whether it can stand in the file, in a path and in an audit trail.
pub(crate) fn check_name(name: &str) -> Result<(), TokensError> {
    let plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let good = (1..=NAME_LEN_MAX).contains(&name.len()) && name.chars().all(plain) && !name.starts_with('.');
    if good { Ok(()) } else { Err(TokensError::Name(name.to_owned())) }
}

impl Entry {
    pub(crate) fn new(user: User, token: &Secret) -> Self {
        Self { user, hash: token_hash(token.expose()) }
    }

    /// `None` if the name or the hash is none.
    pub(crate) fn of_hash(user: User, hash: &str) -> Option<Self> {
        check_name(&user.name).ok()?;
        let is_hash = hash.len() == 64 && hash.bytes().all(|b| b.is_ascii_hexdigit());
        is_hash.then(|| Self { user, hash: hash.to_ascii_lowercase() })
    }

    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split_whitespace();
        let (name, access, hash) = (words.next()?, words.next()?.parse().ok()?, words.next()?);
        let until = words.next().map(str::parse).transpose().ok()?;
        Self::of_hash(User { name: name.to_owned(), access, until }, hash).filter(|_| words.next().is_none())
    }

    fn line(&self) -> String {
        let User { name, access, until } = &self.user;
        let until = until.map_or(String::new(), |until| format!(" {until}"));
        format!("{name} {access} {}{until}\n", self.hash)
    }
}

/// Every line, in order.
pub(crate) fn parse(path: &Path, text: &str) -> Result<Vec<Entry>, TokensError> {
    let lines = text.lines().enumerate();
    let lines = lines.filter(|(_, line)| !line.trim().is_empty() && !line.starts_with('#'));
    lines
        .map(|(n, line)| {
            Entry::parse(line).ok_or_else(|| TokensError::Line { path: path.to_owned(), line: n + 1 })
        })
        .collect()
}

pub(crate) fn render(entries: &[Entry]) -> String {
    entries.iter().map(Entry::line).collect()
}

pub(crate) fn read(path: &Path) -> Result<Vec<Entry>, TokensError> {
    let failed = |source| TokensError::Read { path: path.to_owned(), source };
    let file = std::fs::File::open(path).map_err(failed)?;
    let mut text = String::new();
    std::io::Read::read_to_string(&mut std::io::Read::take(file, FILE_BYTES_MAX), &mut text)
        .map_err(failed)?;
    parse(path, &text)
}

/// A file of tokens. Cloning shares it.
#[derive(Debug, Clone)]
pub struct Tokens {
    path: Arc<PathBuf>,
    known: Arc<Mutex<Known>>,
}

#[derive(Debug)]
struct Known {
    /// Of the file when it was read: device, inode, size, time of change in ns.
    stamp: Option<[i128; 4]>,
    entries: Arc<Vec<Entry>>,
}

impl Tokens {
    pub fn open(path: PathBuf) -> Result<Self, TokensError> {
        let stamp = stamp(&path);
        let entries = Arc::new(read(&path)?);
        Ok(Self { path: Arc::new(path), known: Arc::new(Mutex::new(Known { stamp, entries })) })
    }

    /// Whose token it is. Every known hash is compared, and each wholly: the time it takes tells nothing.
    pub fn check(&self, token: &str) -> Result<User, Denied> {
        self.check_at(token, now())
    }

    pub fn is_admin(&self, name: &str) -> bool {
        let counts = |user: &User| {
            user.name == name && user.access == Access::Admin && user.until.is_none_or(|until| until > now())
        };
        self.entries().is_ok_and(|entries| entries.iter().any(|entry| counts(&entry.user)))
    }

    /// Whether this user has had tokens, and all were revoked.
    pub fn is_revoked(&self, name: &str) -> bool {
        let entries = self.entries().unwrap_or_default();
        let mut own = entries.iter().filter(|entry| entry.user.name == name).peekable();
        own.peek().is_some() && own.all(|entry| entry.user.is_revoked())
    }

    fn check_at(&self, token: &str, now: u64) -> Result<User, Denied> {
        let guess = token_hash(token);
        let mut found = None;
        for entry in self.entries()?.iter() {
            if Secret::new(entry.hash.as_str()).matches(&guess) {
                found = Some(entry.user.clone());
            }
        }
        match found.filter(|user| !user.is_revoked()) {
            None => Err(Denied::Unknown),
            Some(user) if user.until.is_some_and(|until| until <= now) => Err(Denied::Expired(user.name)),
            Some(user) => Ok(user),
        }
    }

    fn entries(&self) -> Result<Arc<Vec<Entry>>, Denied> {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let stamp = stamp(&self.path);
        if stamp.is_none() || stamp != known.stamp {
            // Nobody is let in by what may have been revoked.
            let entries = read(&self.path).map_err(|error| {
                tracing::error!("{error}");
                Denied::Unreadable
            })?;
            *known = Known { stamp, entries: Arc::new(entries) };
        }
        Ok(known.entries.clone())
    }
}

fn stamp(path: &Path) -> Option<[i128; 4]> {
    let metadata = path.metadata().ok()?;
    let changed = i128::from(metadata.ctime()) * 1_000_000_000 + i128::from(metadata.ctime_nsec());
    Some([metadata.dev().into(), metadata.ino().into(), metadata.size().into(), changed])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(name: &str, access: Access, until: Option<u64>, token: &str) -> Entry {
        Entry::new(User { name: name.into(), access, until }, &Secret::new(token))
    }

    #[test]
    fn only_hashes_are_kept_and_lines_survive_a_round_trip() {
        let entries =
            [entry("ana", Access::Admin, None, "secret-1"), entry("ci", Access::View, Some(7), "secret-2")];
        let text = render(&entries);
        assert!(!text.contains("secret"));
        assert_eq!(parse(Path::new("f"), &format!("# people\n\n{text}")).unwrap(), entries);
        for bad in ["ana", "ana root 00", "a/b view 00", "ana view xyz"] {
            let error = parse(Path::new("f"), &format!("\n{bad}")).unwrap_err().to_string();
            assert!(error.contains("f:2"), "{error}");
        }
        assert!(check_name("..").is_err() && check_name("").is_err() && check_name("a b").is_err());
    }

    #[test]
    fn tokens_are_known_expire_and_are_revoked_without_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("tokens");
        let (ana, ci) = (entry("ana", Access::Admin, None, "a"), entry("ci", Access::View, Some(100), "b"));
        std::fs::write(&path, render(&[ana.clone(), ci])).unwrap();
        let tokens = Tokens::open(path.clone()).unwrap();
        assert_eq!(tokens.check_at("a", 1000).unwrap(), ana.user);
        assert_eq!(tokens.check_at("b", 99).unwrap().access, Access::View);
        assert_eq!(tokens.check_at("b", 100), Err(Denied::Expired("ci".into())));
        assert_eq!(tokens.check_at("c", 0), Err(Denied::Unknown));
        assert_eq!(tokens.check_at("", 0), Err(Denied::Unknown));
        std::fs::write(&path, "").unwrap();
        assert_eq!(tokens.check_at("a", 0), Err(Denied::Unknown));
        std::fs::write(&path, "garbage").unwrap();
        assert_eq!(tokens.check_at("a", 0), Err(Denied::Unreadable));
        std::fs::remove_file(&path).unwrap();
        assert_eq!(tokens.check_at("a", 0), Err(Denied::Unreadable));
    }

    #[test]
    fn new_tokens_are_long_and_differ() {
        let (a, b) = (new_token().unwrap(), new_token().unwrap());
        assert_eq!(a.expose().len(), 64);
        assert_ne!(a, b);
    }
}
