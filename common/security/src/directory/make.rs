//! Making the files, renewing them, giving people tokens and taking them back.

use super::{
    AUTHORITY, CERTIFICATE, KEY, MASTER, MASTERS, NAMES, OWNERS, STORAGE_KEY, TOKEN, TOKENS, WORKER, WORKERS,
};
use crate::access::{Access, OwnerRules};
use crate::authority::{Authority, Issued, MASTERS_NAME, Validity, WORKERS_NAME};
use crate::tokens::{self, Entry, TokensError, User, check_name, new_token};
use std::fs::{DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

const MASTERS_KEY: &str = "masters-key.pem";
const WORKERS_KEY: &str = "workers-key.pem";
/// Who reaches a port without authentication is called so.
const ANONYMOUS: &str = "anonymous";
/// Authorities count for ten years; to replace one is to replace every file of the cluster.
const AUTHORITY_DAYS: u32 = 3650;
/// Certificates count for two years, as long as browsers take any.
const CERTIFICATE_DAYS: u32 = 730;

/// Why the files could not be made.
#[derive(Debug, thiserror::Error)]
pub enum InitError {
    #[error(
        "{0} is there already\nhint: --renew makes new certificates under the same authorities; for new authorities, name another directory"
    )]
    Exists(PathBuf),
    #[error(
        "{0} is no directory that init-security has made: it has no authority/\nhint: the authorities' keys may be kept elsewhere: bring them back for this"
    )]
    NoAuthority(PathBuf),
    #[error("cannot write {}: {source}", path.display())]
    Write { path: PathBuf, source: io::Error },
    #[error("cannot read {}: {source}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("{0:?} cannot stand in a certificate\nhint: give a host name or an address")]
    Name(String),
    #[error("cannot make a certificate: {0}")]
    Certificate(#[from] rcgen::Error),
    #[error(transparent)]
    Tokens(#[from] TokensError),
    #[error("there is no token of {0}\nhint: firesteel-master token list DIR shows all")]
    NoToken(String),
    #[error("there is a token of {0} already\nhint: revoke it first, or choose another name")]
    HasToken(String),
    #[error("{0:?} means something else already\nhint: choose another name")]
    Reserved(String),
    #[error("that is no hash of a token\nhint: give the token's SHA-256, as 64 hexadecimal digits")]
    NoHash,
    #[error("no random bytes: {0}")]
    Random(io::Error),
}

/// Makes everything below `dir`. `names`: how browsers call the masters' and workers' machines, beside this machine's own.
///
/// # Errors
/// `dir` has authorities already; a name that is none; files that cannot be written.
pub fn init(dir: &Path, names: &[String]) -> Result<(), InitError> {
    if dir.join(AUTHORITY).exists() {
        return Err(InitError::Exists(dir.join(AUTHORITY)));
    }
    let validity = Validity::days(AUTHORITY_DAYS);
    let masters = Authority::new("Firesteel masters", validity)?;
    let workers = Authority::new("Firesteel workers", validity)?;
    // Before anything is written: a name may be none.
    let certificates = certificates(&masters, &workers, names)?;
    for directory in [dir.to_owned(), dir.join(AUTHORITY), dir.join(MASTER), dir.join(WORKER)] {
        make_directory(&directory)?;
    }
    let authority = dir.join(AUTHORITY);
    write(&authority.join(MASTERS_KEY), &masters.key())?;
    write(&authority.join(WORKERS_KEY), &workers.key())?;
    let names: String = names.iter().map(|name| format!("{name}\n")).collect();
    write(&authority.join(NAMES), &names)?;
    write_authorities(&authority, masters.certificate(), workers.certificate())?;
    for (role, issued) in [MASTER, WORKER].into_iter().zip(&certificates) {
        write_authorities(&dir.join(role), masters.certificate(), workers.certificate())?;
        write_certificate(&dir.join(role), issued)?;
        write(&dir.join(role).join(NAMES), &names)?;
        write(&dir.join(role).join(TOKENS), "")?;
    }
    for access in Access::ALL {
        let user = User { name: access.to_string(), access, until: None };
        add_token(dir, user)?;
    }
    set_owners(dir, OwnerRules::All).map(drop)
}

/// Sets [`super::MasterSecurity::owner_rules`]. Returns the files that have to reach the masters.
pub fn set_owners(dir: &Path, rules: OwnerRules) -> Result<Vec<PathBuf>, InitError> {
    // Any other directory has none.
    list_tokens(dir)?;
    let mut changed = vec![dir.join(MASTER).join(OWNERS)];
    write(&changed[0], &format!("{}\n", rules.as_str()))?;

    let key_file = dir.join(MASTER).join(STORAGE_KEY);
    if rules == OwnerRules::All && !key_file.exists() {
        write(&key_file, &format!("{}\n", new_token().map_err(InitError::Random)?.expose()))?;
        changed.push(key_file);
    }
    Ok(changed)
}

/// Makes new certificates for masters and workers under the authorities of `dir`; with other `names` if some are given.
pub fn renew(dir: &Path, names: &[String]) -> Result<(), InitError> {
    let authority = dir.join(AUTHORITY);
    let read = |name: &str| {
        let path = authority.join(name);
        std::fs::read_to_string(&path).map_err(|source| match source.kind() {
            io::ErrorKind::NotFound => InitError::NoAuthority(dir.to_owned()),
            _ => InitError::Read { path, source },
        })
    };
    let of = |name: &str, key: &str| {
        // Only its name and key sign; the certificate that verifiers have stays as it is.
        Ok::<_, InitError>(Authority::of_pem(name, Validity::days(AUTHORITY_DAYS), &read(key)?)?)
    };
    let (masters, workers) = (of("Firesteel masters", MASTERS_KEY)?, of("Firesteel workers", WORKERS_KEY)?);
    let kept: Vec<String> = read(NAMES)?.lines().map(str::to_owned).collect();
    let names = if names.is_empty() { &kept } else { names };
    let certificates = certificates(&masters, &workers, names)?;
    let names: String = names.iter().map(|name| format!("{name}\n")).collect();
    write(&authority.join(NAMES), &names)?;
    for (role, issued) in [MASTER, WORKER].into_iter().zip(&certificates) {
        write_certificate(&dir.join(role), issued)?;
        write(&dir.join(role).join(NAMES), &names)?;
    }
    Ok(())
}

fn certificates(
    masters: &Authority,
    workers: &Authority,
    names: &[String],
) -> Result<[Issued; 2], InitError> {
    let own = ["localhost", "127.0.0.1", "::1"];
    let issue = |authority: &Authority, role: &'static str| {
        let mut all = vec![role];
        all.extend(own);
        for name in names {
            rustls::pki_types::ServerName::try_from(name.as_str())
                .map_err(|_| InitError::Name(name.clone()))?;
            all.push(name);
        }
        Ok::<_, InitError>(authority.issue(&all, Validity::days(CERTIFICATE_DAYS))?)
    };
    Ok([issue(masters, MASTERS_NAME)?, issue(workers, WORKERS_NAME)?])
}

/// What a change of the tokens has made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenChange {
    /// Files that have to reach the machines of the cluster.
    pub changed: Vec<PathBuf>,
    /// The person's own directory.
    pub user: PathBuf,
}

/// Makes a token and the directory of its owner.
pub fn add_token(dir: &Path, user: User) -> Result<TokenChange, InitError> {
    check_name(&user.name)?;
    if [AUTHORITY, MASTER, WORKER, ANONYMOUS].contains(&user.name.as_str()) {
        return Err(InitError::Reserved(user.name));
    }
    let own = dir.join(&user.name);
    let token = new_token().map_err(InitError::Random)?;
    let name = user.name.clone();
    let changed = change_tokens(dir, |entries| {
        entries.retain(|entry| entry.user.name != name || !entry.user.is_revoked());
        if entries.iter().any(|entry| entry.user.name == name) {
            return Err(InitError::HasToken(name.clone()));
        }
        entries.push(Entry::new(user.clone(), &token));
        Ok(())
    })?;
    make_directory(&own)?;
    for name in [MASTERS, WORKERS] {
        let path = dir.join(MASTER).join(name);
        let pem = std::fs::read_to_string(&path).map_err(|source| InitError::Read { path, source })?;
        write(&own.join(name), &pem)?;
    }
    write(&own.join(TOKEN), &format!("{}\n", token.expose()))?;
    Ok(TokenChange { changed, user: own })
}

/// Lets in whoever has the token with this [hash](crate::token_hash), which itself never comes here.
pub fn add_token_by_hash(dir: &Path, user: User, hash: &str) -> Result<(), InitError> {
    check_name(&user.name)?;
    let entry = Entry::of_hash(user, hash).ok_or(InitError::NoHash)?;
    let add = |entries: &mut Vec<Entry>| {
        entries.push(entry.clone());
        Ok(())
    };
    change_tokens(dir, add).map(drop)
}

/// Takes a token back. Its owner's directory stays, and opens nothing.
pub fn revoke_token(dir: &Path, name: &str) -> Result<TokenChange, InitError> {
    let mut any = false;
    let changed = change_tokens(dir, |entries| {
        for entry in entries.iter_mut().filter(|entry| entry.user.name == name && !entry.user.is_revoked()) {
            entry.user.until = User::REVOKED;
            any = true;
        }
        Ok(())
    })?;
    if !any {
        return Err(InitError::NoToken(name.to_owned()));
    }
    Ok(TokenChange { changed, user: dir.join(name) })
}

fn change_tokens(
    dir: &Path,
    mut change: impl FnMut(&mut Vec<Entry>) -> Result<(), InitError>,
) -> Result<Vec<PathBuf>, InitError> {
    let mut changed = Vec::new();
    for role in [MASTER, WORKER] {
        let path = dir.join(role).join(TOKENS);
        let mut entries = tokens::read(&path)?;
        change(&mut entries)?;
        write(&path, &tokens::render(&entries))?;
        changed.push(path);
    }
    Ok(changed)
}

/// Everybody with a token, from a directory that [`init`] has made.
pub fn list_tokens(dir: &Path) -> Result<Vec<User>, InitError> {
    Ok(tokens::read(&dir.join(MASTER).join(TOKENS))?
        .into_iter()
        .map(|entry| entry.user)
        .filter(|user| !user.is_revoked())
        .collect())
}

fn write_authorities(dir: &Path, masters: &str, workers: &str) -> Result<(), InitError> {
    write(&dir.join(MASTERS), masters)?;
    write(&dir.join(WORKERS), workers)
}

fn write_certificate(dir: &Path, issued: &Issued) -> Result<(), InitError> {
    write(&dir.join(CERTIFICATE), &issued.certificate)?;
    write(&dir.join(KEY), &issued.key)
}

fn make_directory(path: &Path) -> Result<(), InitError> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .map_err(|source| InitError::Write { path: path.to_owned(), source })
}

/// Whole or not at all, and for its owner alone from the first byte.
fn write(path: &Path, text: &str) -> Result<(), InitError> {
    let temporary = path.with_extension(format!("{}.new", std::process::id()));
    let written = (|| {
        let mut file =
            OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        std::fs::rename(&temporary, path)
    })();
    written.map_err(|source| InitError::Write { path: path.to_owned(), source })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{MasterSecurity, UserSecurity, WorkerSecurity};
    use crate::tls::tests::exchange;
    use std::os::unix::fs::MetadataExt;

    fn mode(path: PathBuf) -> u32 {
        path.metadata().unwrap().mode() & 0o777
    }

    #[tokio::test]
    async fn what_is_made_can_be_used_by_each_role() {
        let place = tempfile::tempdir().unwrap();
        let dir = place.path().join("security");
        init(&dir, &["box.example".into(), "10.0.0.1".into()]).unwrap();
        assert!(matches!(init(&dir, &[]), Err(InitError::Exists(_))));
        for role in ["authority", "master", "worker", "admin", "operate", "view"] {
            assert_eq!(mode(dir.join(role)), 0o700, "{role}");
            for file in std::fs::read_dir(dir.join(role)).unwrap() {
                assert_eq!(mode(file.unwrap().path()), 0o600);
            }
        }
        let master = MasterSecurity::load(&dir.join("master")).unwrap();
        let worker = WorkerSecurity::load(&dir.join("worker")).unwrap();
        let view = UserSecurity::load(&dir.join("view")).unwrap();
        assert_eq!(exchange(&master.client_port, &worker.to_masters).await, Ok(true));
        assert_eq!(exchange(&master.client_port, &view.to_masters).await, Ok(false));
        assert_eq!(exchange(&master.peer_port, &master.to_masters).await, Ok(true));
        assert_eq!(exchange(&worker.port, &master.to_workers).await, Ok(true));
        assert!(exchange(&master.peer_port, &worker.to_masters).await.is_err());
        assert!(exchange(&master.peer_port, &view.to_masters).await.is_err());
        assert_eq!(master.names, ["box.example", "10.0.0.1"]);
        let user = master.tokens.check(view.token.expose()).unwrap();
        assert_eq!((user.name.as_str(), user.access), ("view", Access::View));
        // After a renewal old and new take each other.
        renew(&dir, &[]).unwrap();
        let renewed = MasterSecurity::load(&dir.join("master")).unwrap();
        assert_eq!(renewed.names, master.names);
        assert_eq!(exchange(&renewed.client_port, &worker.to_masters).await, Ok(true));
        assert_eq!(exchange(&master.peer_port, &renewed.to_masters).await, Ok(true));
        // Another cluster's files do not fit.
        let other = place.path().join("other");
        init(&other, &[]).unwrap();
        let stranger = WorkerSecurity::load(&other.join("worker")).unwrap();
        assert!(exchange(&master.client_port, &stranger.to_masters).await.is_err());
        assert!(exchange(&stranger.port, &master.to_workers).await.is_err());
    }

    #[test]
    fn what_lies_beside_a_workers_keys_is_known() {
        let place = tempfile::tempdir().unwrap();
        let (dir, worker) = (place.path(), place.path().join(WORKER));
        init(dir, &[]).unwrap();
        assert_eq!(crate::made_with(&worker), [dir]);

        std::fs::create_dir(dir.join("tables")).unwrap();
        add_token(dir, User { name: "cleo".into(), access: Access::Admin, until: None }).unwrap();
        let mut made = crate::made_with(&worker);
        made.sort();
        let names = ["admin", "authority", "cleo", "master", "operate", "view", "worker"];
        assert_eq!(made, names.map(|name| dir.join(name)));
    }

    #[test]
    fn tokens_come_and_go() {
        let place = tempfile::tempdir().unwrap();
        let dir = place.path();
        assert!(add_token(dir, User { name: "ana".into(), access: Access::View, until: None }).is_err());
        init(dir, &[]).unwrap();
        let ana = User { name: "ana".into(), access: Access::Operate, until: Some(u64::MAX) };
        let change = add_token(dir, ana.clone()).unwrap();
        assert_eq!(change.changed.len(), 2);
        assert!(matches!(add_token(dir, ana.clone()), Err(InitError::HasToken(_))));
        assert!(matches!(add_token(dir, User { name: "master".into(), ..ana }), Err(InitError::Reserved(_))));
        let token = UserSecurity::load(&change.user).unwrap().token;
        let master = MasterSecurity::load(&dir.join("master")).unwrap();
        assert_eq!(master.tokens.check(token.expose()).unwrap().access, Access::Operate);
        assert_eq!(list_tokens(dir).unwrap().len(), 4);
        revoke_token(dir, "ana").unwrap();
        assert!(master.tokens.check(token.expose()).is_err());
        assert!(matches!(revoke_token(dir, "ana"), Err(InitError::NoToken(_))));
        assert_eq!(
            ["ana", "view", "nobody"].map(|name| master.tokens.is_revoked(name)),
            [true, false, false]
        );
        assert_eq!(list_tokens(dir).unwrap().len(), 3);
        add_token(dir, User { name: "ana".into(), access: Access::View, until: None }).unwrap();
        assert!(!master.tokens.is_revoked("ana") && master.tokens.check(token.expose()).is_err());
    }

    #[test]
    fn a_token_can_be_added_by_its_hash() {
        let place = tempfile::tempdir().unwrap();
        let dir = place.path();
        init(dir, &[]).unwrap();
        let ana = User { name: "ana".into(), access: Access::View, until: None };

        assert!(matches!(add_token_by_hash(dir, ana.clone(), "own token"), Err(InitError::NoHash)));
        add_token_by_hash(dir, ana.clone(), &crate::token_hash("own token")).unwrap();

        let master = MasterSecurity::load(&dir.join("master")).unwrap();
        assert_eq!(master.tokens.check("own token"), Ok(ana));
    }

    #[test]
    fn what_does_not_fit_is_refused_in_words() {
        let place = tempfile::tempdir().unwrap();
        let dir = place.path();
        let name = init(dir, &["not a name".into()]).unwrap_err();
        assert!(!dir.join("authority").exists(), "{name}");
        init(dir, &[]).unwrap();
        let wrong = UserSecurity::load(&dir.join("master")).unwrap_err().to_string();
        assert!(wrong.contains("admin/, operate/ or view/ here"), "{wrong}");
        let key = dir.join("master/key.pem");
        std::fs::set_permissions(&key, std::os::unix::fs::PermissionsExt::from_mode(0o640)).unwrap();
        let open = MasterSecurity::load(&dir.join("master")).unwrap_err().to_string();
        assert!(open.contains("hint: chmod 600"), "{open}");
        let unreadable = MasterSecurity::load(&dir.join("nowhere")).unwrap_err().to_string();
        assert!(unreadable.contains("init-security"), "{unreadable}");
        assert!(matches!(renew(&dir.join("view"), &[]), Err(InitError::NoAuthority(_))));
    }
}
