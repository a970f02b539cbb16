//! Which paths a payload may read and write, and how that becomes mounts and Landlock rules.
//!
//! Two areas. *Confined*, with security or `--data-dir`: a payload reads the system and the named directories of tables, and writes
//! these alone. *Open*: tables may be anywhere, so a payload reads everything and writes everything outside of system directories,
//! as far as its user may. In both, what is hidden stays hidden, and the worker's programs stay as they are.
//!
//! A mount namespace hides a path by putting something over it. What leads there must not be renamed, or the same path would soon be
//! another place: these directories become mount points of their own, which the kernel does not move. Landlock only knows how to
//! allow, so without mounts a hidden path is left out by allowing its siblings one by one: what appears beside it later is out of reach.

use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Bound;
use std::path::{Path, PathBuf};

/// What a payload may do with files.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FileRules {
    /// The worker's directory: hidden, but for `own`. It may lie in what is hidden itself.
    pub work_dir: Option<PathBuf>,
    /// Readable and writable wherever it is: scratch and map outputs.
    pub own: Vec<PathBuf>,
    /// Readable although it is in the worker's directory: unpacked archives.
    pub lent: Vec<PathBuf>,
    /// Of the custom resources that it was granted: files below /dev, without links.
    pub devices: BTreeSet<PathBuf>,
    /// The program, and whatever else has to be readable.
    pub readable: Vec<PathBuf>,
    /// Never writable, unless a data directory is inside: where the worker's own programs are, and what else is started by others.
    pub programs: Vec<PathBuf>,
    /// Directories of tables; `None`: anywhere.
    pub data_dirs: Option<Vec<PathBuf>>,
    /// Nothing but `own` is writable, also no table: the payload is of a shadow run.
    pub is_read_only: bool,
    /// Never readable, if it exists.
    pub hidden: Vec<PathBuf>,
    /// The payload gets a `/tmp` of its own, as programs expect. The engine gets none: a table that a statement wrote there would be gone
    /// with the process.
    pub needs_tmp: bool,
    /// For an engine that is trusted with a guarded warehouse.
    pub engine_only: Option<EngineOnly>,
}

/// What a trusted engine keeps from users' code. The supervisor makes the rulesets, and the engine puts them in force. Without links.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct EngineOnly {
    /// `None` if it is in a store.
    pub warehouse: Option<PathBuf>,
    /// Its spills and map outputs.
    pub private: Vec<PathBuf>,
}

impl EngineOnly {
    /// What stays of `all` for the engine's ordinary threads, and for users' code.
    pub fn grants(&self, all: &Grants, look: Look<'_>) -> [Grants; 2] {
        let engine = all.without(&self.warehouse.iter().cloned().collect(), look);
        let user = engine.without(&self.private.iter().cloned().collect(), look);
        [engine, user]
    }
}

/// Paths that no application needs, whoever owns them.
const HIDDEN: &[&str] = &[
    "/etc/shadow",
    "/etc/shadow-",
    "/etc/gshadow",
    "/etc/gshadow-",
    "/etc/krb5.keytab",
    "/etc/kubernetes",
    "/etc/security/opasswd",
    "/etc/ssh",
    "/etc/ssl/private",
    "/etc/sudoers",
    "/etc/sudoers.d",
    "/boot",
    "/var/lib/kubelet",
    // Keys, tokens and state of a cluster's own daemons.
    "/etc/firesteel",
    "/var/lib/firesteel/master",
    "/var/lib/firesteel-master",
    // Secrets that a container was given.
    "/run/secrets",
    "/var/run/secrets",
    // Sockets through which a machine is administrated.
    "/run/buildkit",
    "/run/containerd",
    "/run/cri-dockerd.sock",
    "/run/crio",
    "/run/dbus",
    "/run/docker",
    "/run/docker.sock",
    "/run/incus",
    "/run/k0s",
    "/run/k3s",
    "/run/libvirt",
    "/run/lxd",
    "/run/podman",
    "/run/snapd.socket",
    "/run/systemd/private",
    "/run/systemd/journal",
    "/run/udev",
    "/run/user",
    "/var/lib/incus",
    "/var/lib/lxd",
    "/var/lib/rancher",
    "/var/snap/lxd",
];
/// In the homes of the worker's user.
const HIDDEN_AT_HOME: &[&str] = &[
    ".ssh",
    ".aws",
    ".azure",
    ".gnupg",
    ".kube",
    ".config/gcloud",
    ".docker",
    ".netrc",
    ".config/firesteel",
    ".bash_history",
    ".boto",
    ".cargo/credentials",
    ".cargo/credentials.toml",
    ".config/containers",
    ".config/gh",
    ".config/rclone",
    ".databrickscfg",
    ".git-credentials",
    ".local/share/keyrings",
    ".m2/settings.xml",
    ".mc",
    ".my.cnf",
    ".npmrc",
    ".oci",
    ".password-store",
    ".pgpass",
    ".pypirc",
    ".s3cfg",
    ".snowflake",
    ".terraform.d",
    ".vault-token",
    // A master's state by default.
    ".local/state/firesteel",
    // What the scripts keep, of masters and of all workers of this user; tables of the quickstart are beside these.
    ".firesteel/masters",
    ".firesteel/work",
    ".firesteel/run",
    ".firesteel/logs",
    ".firesteel/quickstart/master",
    ".firesteel/quickstart/work",
    ".firesteel/quickstart/run",
];
/// In the same homes, what runs the next time that their owner logs in or calls a program by its name: never written.
const STARTED_AT_HOME: &[&str] = &[
    ".bash_aliases",
    ".bash_login",
    ".bash_logout",
    ".bash_profile",
    ".bashrc",
    ".cargo/bin",
    ".config",
    ".gitconfig",
    ".local/bin",
    ".profile",
    ".zlogin",
    ".zprofile",
    ".zshenv",
    ".zshrc",
    "bin",
];
/// Directories in which nobody keeps tables.
const SYSTEM: [&str; 18] = [
    "bin",
    "boot",
    "dev",
    "etc",
    "lib",
    "lib32",
    "lib64",
    "libx32",
    "lost+found",
    "nix",
    "opt",
    "proc",
    "run",
    "sbin",
    "snap",
    "sys",
    "usr",
    "var",
];
/// Where systems with a read-only root keep what others have at the top, behind links.
const NOT_SYSTEM: [&str; 4] = ["/var/home", "/var/mnt", "/var/roothome", "/var/srv"];
/// All that a program needs beside its data and [`DEVICES`].
const SYSTEM_READABLE: [&str; 12] =
    ["/bin", "/sbin", "/lib", "/lib32", "/lib64", "/usr", "/opt", "/nix", "/etc", "/sys", "/proc", "/run"];
/// Devices that everybody may have; what else is in /dev is the machine's.
pub const DEVICES: [&str; 6] =
    ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty"];
/// Only where they are the payload's own.
const PRIVATE_DEVICES: [&str; 3] = ["/dev/shm", "/dev/pts", "/dev/ptmx"];
/// Often a link into a directory that is none of the system's: names of other machines could not be resolved without.
pub const RESOLVER: &str = "/etc/resolv.conf";

/// What is hidden on every machine. `homes`: of the worker's user.
pub fn hidden(homes: &BTreeSet<PathBuf>) -> Vec<PathBuf> {
    let system = HIDDEN.iter().map(PathBuf::from);
    system.chain(at_home(homes, HIDDEN_AT_HOME)).collect()
}

/// What of the worker's user is started by others and must stay as it is.
pub fn started(homes: &BTreeSet<PathBuf>) -> Vec<PathBuf> {
    at_home(homes, STARTED_AT_HOME).collect()
}

fn at_home(homes: &BTreeSet<PathBuf>, names: &'static [&'static str]) -> impl Iterator<Item = PathBuf> {
    let homes = homes.iter().filter(|home| home.is_absolute() && *home != Path::new("/"));
    homes.flat_map(move |home| names.iter().map(move |name| home.join(name)))
}

/// The home of user `id` in the text of /etc/passwd.
pub fn home_in_passwd(passwd: &str, id: u32) -> Option<PathBuf> {
    let fields = |line: &'_ str| line.split(':').map(str::to_owned).collect::<Vec<_>>();
    let found =
        passwd.lines().map(fields).find(|fields| fields.get(2).is_some_and(|f| f.parse() == Ok(id)))?;
    found.get(5).filter(|home| home.starts_with('/')).map(PathBuf::from)
}

/// The path that protects a program's file: its directory, so that nothing can take the file's place either.
pub fn place_of(program: &Path) -> PathBuf {
    program.parent().filter(|parent| *parent != Path::new("/")).unwrap_or(program).to_owned()
}

/// What is in a directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub path: PathBuf,
    pub is_link: bool,
}

/// How the file system is looked at.
#[derive(Clone, Copy)]
pub struct Look<'a> {
    /// The entries of a directory; nothing for what cannot be read.
    pub list: &'a dyn Fn(&Path) -> Vec<Entry>,
    /// A path without links, if there is something.
    pub real: &'a dyn Fn(&Path) -> Option<PathBuf>,
}

/// Places to allow with all that is below them: paths without links.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Grants {
    pub read: BTreeSet<PathBuf>,
    pub write: BTreeSet<PathBuf>,
}

impl Grants {
    fn without(&self, left_out: &BTreeSet<PathBuf>, look: Look<'_>) -> Self {
        let rest = |paths: &BTreeSet<PathBuf>| {
            let mut rest = BTreeSet::new();
            paths.iter().for_each(|path| around(path, left_out, look, &mut rest));
            rest
        };
        Self { read: rest(&self.read), write: rest(&self.write) }
    }
}

/// In a system directory nothing appears later that a payload needs, so leaving things out there costs nothing.
fn is_system(path: &Path) -> bool {
    let top = path.components().nth(1).map(|c| c.as_os_str().to_owned());
    top.is_some_and(|top| SYSTEM.iter().any(|name| top == *name))
        && !NOT_SYSTEM.iter().any(|home| path.starts_with(home))
}

impl FileRules {
    /// What Landlock shall allow. `mounted`: hidden paths and programs are covered by mounts already; /proc, /dev and, where
    /// [`Self::private_tmp`] says so, /tmp are private.
    pub fn grants(&self, mounted: bool, look: Look<'_>) -> Grants {
        let place = |path: &PathBuf| (look.real)(path).unwrap_or_else(|| path.clone());
        let mut unreadable: BTreeSet<PathBuf> = self
            .hidden
            .iter()
            .chain(&self.work_dir)
            .map(place)
            .filter(|path| !mounted || is_system(path))
            .collect();
        if !mounted {
            unreadable.insert(PathBuf::from("/dev"));
        }
        let mut unwritable = unreadable.clone();
        if !mounted {
            unwritable.extend(self.programs.iter().map(place));
        }
        let mut grants = Grants::default();
        let mut read = |path: &Path| {
            if let Some(path) = (look.real)(path) {
                around(&path, &unreadable, look, &mut grants.read);
            }
        };
        match &self.data_dirs {
            None => read(Path::new("/")),
            Some(dirs) => {
                SYSTEM_READABLE.iter().for_each(|path| read(Path::new(path)));
                dirs.iter().for_each(|path| read(path));
                if mounted {
                    read(Path::new("/dev"));
                }
            }
        }
        for path in self.writable(look) {
            // A data directory that is inside of what nobody may write to was named on purpose.
            let mut unwritable = Cow::Borrowed(&unwritable);
            for above in path.ancestors() {
                if unwritable.contains(above) && !unreadable.contains(above) {
                    unwritable.to_mut().remove(above);
                }
            }
            around(&path, &unwritable, look, &mut grants.write);
        }
        let devices = DEVICES.iter().chain(PRIVATE_DEVICES.iter().filter(|_| mounted)).map(PathBuf::from);
        let tmp = (mounted && self.private_tmp()).then_some(PathBuf::from("/tmp"));
        let own = self.own.iter().chain(&self.devices).cloned();
        grants.write.extend(devices.chain(tmp).chain(own).filter_map(|path| (look.real)(&path)));
        for path in self.readable.iter().chain(&self.lent).filter_map(|path| (look.real)(path)) {
            around_below(&path, &unreadable, look, &mut grants.read);
        }
        grants.read.extend(grants.write.iter().cloned());
        grants
    }

    /// Directories that stay writable in a mount namespace, without links; everything else becomes read-only.
    pub fn writable(&self, look: Look<'_>) -> Vec<PathBuf> {
        match &self.data_dirs {
            _ if self.is_read_only => Vec::new(),
            Some(dirs) => dirs.iter().filter_map(|path| (look.real)(path)).collect(),
            None => {
                let top = (look.list)(Path::new("/")).into_iter().map(|entry| entry.path);
                let open = top.filter(|path| !is_system(path)).filter_map(|path| (look.real)(&path));
                let places: BTreeSet<PathBuf> = open
                    .filter(|path| !is_system(path) && path != Path::new("/"))
                    .chain((look.real)(Path::new("/var/tmp")))
                    .collect();
                places.into_iter().collect()
            }
        }
    }

    /// Directories below `writable` that have to keep their names, because something in them is hidden or must stay as it is. Each comes
    /// before what is in it.
    pub fn pinned(&self, writable: &[PathBuf], look: Look<'_>) -> BTreeSet<PathBuf> {
        let protected = self.hidden.iter().chain(&self.work_dir).chain(&self.programs);
        let protected: Vec<PathBuf> = protected.filter_map(|path| (look.real)(path)).collect();
        let inside = |path: &Path| writable.iter().any(|top| path.starts_with(top) && path != top);
        protected
            .iter()
            .flat_map(|path| path.ancestors().skip(1))
            .filter(|path| inside(path))
            .map(Path::to_owned)
            .collect()
    }

    /// What a picture of its own takes the place of, in which nothing is but `own`: the worker's directory, or the outermost of the
    /// hidden ones that it lies in. Without links.
    pub fn covered(&self, look: Look<'_>) -> Option<PathBuf> {
        let work_dir = self.work_dir.as_ref()?;
        let work_dir = (look.real)(work_dir).unwrap_or_else(|| work_dir.clone());
        let around = self.hidden.iter().filter_map(|path| (look.real)(path));
        let around = around.filter(|path| work_dir.starts_with(path) && path != Path::new("/"));
        Some(around.min_by_key(|path| path.components().count()).unwrap_or(work_dir))
    }

    /// Whether `/tmp` may be a private one: nobody keeps tables there.
    pub fn private_tmp(&self) -> bool {
        let tmp = Path::new("/tmp");
        let elsewhere = |path: &PathBuf| !path.starts_with(tmp);
        self.needs_tmp
            && self.data_dirs.as_ref().is_some_and(|dirs| dirs.iter().all(elsewhere))
            && self.own.iter().chain(&self.readable).chain(self.work_dir.iter()).all(elsewhere)
    }
}

/// Adds `path`, or what is in it, so that nothing of `left_out` is covered. Links are not followed: where they lead is allowed or not
/// by its own name.
fn around(path: &Path, left_out: &BTreeSet<PathBuf>, look: Look<'_>, into: &mut BTreeSet<PathBuf>) {
    if !path.ancestors().skip(1).any(|above| left_out.contains(above)) {
        around_below(path, left_out, look, into);
    }
}

/// The same for what lies in nothing that is left out. Every launch does this for hundreds of paths.
fn around_below(path: &Path, left_out: &BTreeSet<PathBuf>, look: Look<'_>, into: &mut BTreeSet<PathBuf>) {
    // Paths are in order by their components: what is below one comes right after it.
    match left_out.range::<Path, _>((Bound::Included(path), Bound::Unbounded)).next() {
        Some(hidden) if hidden == path => {}
        Some(hidden) if hidden.starts_with(path) => {
            for entry in (look.list)(path).iter().filter(|entry| !entry.is_link) {
                around_below(&entry.path, left_out, look, into);
            }
        }
        _ => drop(into.insert(path.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Names that end with `@` are links, to where [`real`] says.
    fn list(path: &Path) -> Vec<Entry> {
        let names: &[&str] = match path.to_str().unwrap() {
            "/" => &["bin", "data@", "dev", "etc", "home", "logs@", "proc", "tmp", "usr", "var", "work"],
            "/etc" => &["passwd", "shadow", "ssl"],
            "/etc/ssl" => &["certs", "private"],
            "/home" => &["ana", "worker"],
            "/home/worker" => &[".ssh", "bin", "shortcut@", "tables", "w"],
            _ => &[],
        };
        let entry =
            |name: &&str| Entry { path: path.join(name.trim_end_matches('@')), is_link: name.ends_with('@') };
        names.iter().map(entry).collect()
    }
    fn real(path: &Path) -> Option<PathBuf> {
        Some(match path.to_str().unwrap() {
            "/data" => "/var/home/data".into(),
            "/logs" => "/var/log".into(),
            "/home/worker/shortcut" => "/home/worker/w".into(),
            "/home/gone" => return None,
            _ => path.into(),
        })
    }
    const LOOK: Look<'_> = Look { list: &list, real: &real };

    fn rules(data_dirs: Option<&[&str]>) -> FileRules {
        FileRules {
            is_read_only: false,
            lent: Vec::new(),
            engine_only: None,
            devices: BTreeSet::new(),
            work_dir: Some("/home/worker/w".into()),
            own: vec!["/home/worker/w/work/app-1/executor-1".into()],
            readable: vec!["/home/worker/bin/engine".into(), "/home/gone/ca.pem".into()],
            programs: vec![place_of(Path::new("/home/worker/bin/engine"))],
            data_dirs: data_dirs.map(|dirs| dirs.iter().map(PathBuf::from).collect()),
            hidden: hidden(&[PathBuf::from("/home/worker"), PathBuf::from("/")].into()),
            needs_tmp: true,
        }
    }
    fn covers(set: &BTreeSet<PathBuf>, path: &str) -> bool {
        set.iter().any(|granted| Path::new(path).starts_with(granted))
    }

    #[test]
    fn landlock_alone_goes_around_what_is_hidden() {
        let grants = rules(None).grants(false, LOOK);
        for readable in [
            "/etc/passwd",
            "/etc/ssl/certs/ca.pem",
            "/home/ana/t.parquet",
            "/home/worker/tables/new",
            "/home/worker/bin/engine",
            "/tmp/x",
            "/home/worker/w/work/app-1/executor-1/script",
            "/proc/self/stat",
            "/dev/urandom",
        ] {
            assert!(covers(&grants.read, readable), "{readable}: {:?}", grants.read);
        }
        for hidden in [
            "/etc/shadow",
            "/etc/ssl/private/key",
            "/home/worker/.ssh/id",
            "/home/worker/w/work/app-1/executor-2/x",
            "/home/worker/w/logs/app-2/driver-0/stdout",
            "/home/worker/new-beside-the-work-dir",
            "/run/secrets/kubernetes.io/token",
            "/dev/sda",
            "/dev/shm/of-another",
            "/dev/pts/0",
        ] {
            assert!(!covers(&grants.read, hidden), "{hidden}: {:?}", grants.read);
        }
        for writable in [
            "/tmp/out",
            "/home/ana/out",
            "/var/home/data/out",
            "/home/worker/w/work/app-1/executor-1/spill",
            "/dev/null",
        ] {
            assert!(covers(&grants.write, writable), "{writable}");
        }
        for not in [
            "/etc/cron.d/x",
            "/usr/bin/engine",
            "/home/worker/bin/engine",
            "/home/worker/bin/new",
            "/proc/sys/kernel/core_pattern",
            "/var/spool/cron/root",
            "/var/log/x",
            "/dev/sda",
        ] {
            assert!(!covers(&grants.write, not), "{not}");
        }
        for link in ["/home/worker/shortcut", "/data"] {
            assert!(
                !grants.read.contains(Path::new(link)) && !grants.write.contains(Path::new(link)),
                "{link}"
            );
        }
    }

    #[test]
    fn with_mounts_only_system_directories_are_taken_apart_and_what_leads_to_the_hidden_keeps_its_name() {
        let rules = rules(None);
        let grants = rules.grants(true, LOOK);
        assert!(covers(&grants.read, "/home/worker/new-beside-the-work-dir"));
        assert!(!covers(&grants.read, "/etc/shadow"));
        assert!(grants.read.contains(Path::new("/home")) && grants.write.contains(Path::new("/home")));
        assert!(covers(&grants.write, "/dev/shm/x") && !covers(&grants.write, "/dev/sda"));
        let writable = rules.writable(LOOK);
        let pinned: Vec<PathBuf> = rules.pinned(&writable, LOOK).into_iter().collect();
        let expected = [
            "",
            "/.cargo",
            "/.config",
            "/.firesteel",
            "/.firesteel/quickstart",
            "/.local",
            "/.local/share",
            "/.local/state",
            "/.m2",
        ];
        assert_eq!(pinned, expected.map(|name| PathBuf::from(format!("/home/worker{name}"))));
    }

    #[test]
    fn named_data_directories_are_all_that_is_written() {
        let rules = rules(Some(&["/home/worker/tables"]));
        for mounted in [true, false] {
            let grants = rules.grants(mounted, LOOK);
            assert!(
                covers(&grants.read, "/home/worker/tables/t")
                    && covers(&grants.write, "/home/worker/tables/t")
            );
            assert!(covers(&grants.read, "/usr/lib/x.so") && covers(&grants.read, "/home/worker/bin/engine"));
            for not in ["/home/ana/t", "/work/t", "/var/tmp/x", "/home/worker/.ssh/id", "/home/worker/bin/x"]
            {
                assert!(!covers(&grants.read, not) && !covers(&grants.write, not), "{not}");
            }
            assert_eq!(covers(&grants.write, "/tmp/x"), mounted, "only a private one");
        }
        assert!(rules.private_tmp());
        let engine = FileRules { needs_tmp: false, ..rules.clone() };
        let grants = engine.grants(true, LOOK);
        assert!(!engine.private_tmp() && !covers(&grants.write, "/tmp/x") && !covers(&grants.read, "/tmp/x"));
        assert!(!self::rules(Some(&["/tmp/tables"])).private_tmp() && !self::rules(None).private_tmp());
        assert_eq!(rules.writable(LOOK), [Path::new("/home/worker/tables")]);
        let open = self::rules(None).writable(LOOK);
        assert!(open.contains(&"/home".into()) && !open.contains(&"/etc".into()));
        // Named although it is beside the programs; these stay as they are.
        let grants = self::rules(Some(&["/home/worker/bin/tables"])).grants(false, LOOK);
        assert!(covers(&grants.write, "/home/worker/bin/tables/t"));
        assert!(!covers(&grants.write, "/home/worker/bin/engine"));
    }

    #[test]
    fn users_code_gets_neither_the_warehouse_nor_the_engines_own_files() {
        let (scratch, private) = ("/home/worker/w/work/app-1/executor-1", "/home/worker/w/shuffle/app-1");
        let only = EngineOnly { warehouse: Some("/home/ana".into()), private: vec![private.into()] };
        // The warehouse is a data directory, or lies in one.
        for data_dirs in [&["/home/ana", "/home/worker/tables"][..], &["/home"]] {
            let mut rules = rules(Some(data_dirs));
            rules.own.push(private.into());
            for mounted in [true, false] {
                let all = rules.grants(mounted, LOOK);
                let [engine, user] = only.grants(&all, LOOK);
                let reach = |path: &str| {
                    [&all, &engine, &user]
                        .map(|grants| covers(&grants.read, path) || covers(&grants.write, path))
                };
                assert_eq!(reach("/home/ana/hr.db/pay"), [true, false, false]);
                assert_eq!(reach(private), [true, true, false]);
                for open in [scratch, "/home/worker/tables/t", "/usr/lib/x.so"] {
                    assert_eq!(reach(open), [true; 3], "{open}");
                }
            }
        }
    }

    #[test]
    fn what_holds_the_work_directory_can_be_hidden() {
        let mut rules = rules(None);
        assert_eq!(rules.covered(LOOK), Some("/home/worker/w".into()));
        rules.hidden.extend(
            ["/home/worker/gone", "/home/worker", "/home/worker/w", "/home/wor", "/"].map(PathBuf::from),
        );
        assert_eq!(rules.covered(LOOK), Some("/home/worker".into()), "the outermost, and never all");
        for mounted in [true, false] {
            let grants = rules.grants(mounted, LOOK);
            for own in ["/home/worker/w/work/app-1/executor-1/spill", "/home/worker/bin/engine"] {
                assert!(covers(&grants.read, own), "{own}: {:?}", grants.read);
            }
        }
        let grants = rules.grants(false, LOOK);
        for hidden in ["/home/worker/tables/t", "/home/worker/w/work/app-1/executor-2/x", "/home/worker/new"]
        {
            assert!(!covers(&grants.read, hidden) && !covers(&grants.write, hidden), "{hidden}");
        }
        rules.work_dir = None;
        assert_eq!(rules.covered(LOOK), None);
    }

    #[test]
    fn homes_are_found_and_hidden() {
        let passwd = "root:x:0:0::/root:/bin/sh\nodd\nworker:x:1000:1000:,:/srv/worker:/bin/sh\n";
        assert_eq!(home_in_passwd(passwd, 1000), Some("/srv/worker".into()));
        assert_eq!(home_in_passwd(passwd, 7), None);
        let hidden = hidden(&["/srv/worker".into(), "/".into(), "relative".into()].into());
        for path in
            ["/srv/worker/.aws", "/srv/worker/.local/state/firesteel", "/etc/krb5.keytab", "/etc/firesteel"]
        {
            assert!(hidden.contains(&path.into()), "{path}");
        }
        assert!(!hidden.contains(&"/.aws".into()));
        assert!(started(&["/srv/worker".into()].into()).contains(&"/srv/worker/.profile".into()));
        assert_eq!(place_of(Path::new("/engine")), Path::new("/engine"));
    }
}
