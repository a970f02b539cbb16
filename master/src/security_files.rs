//! The commands that make a cluster's certificates and tokens.

use clap::Subcommand;
use firesteel_security::{Access, InitError, OwnerRules, TokenChange, User};
use std::io::{self, Write};
use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The commands about a security directory.
#[derive(Debug, Clone, Subcommand)]
pub enum Tool {
    /// Make the certificates and tokens of a cluster: one directory for each role, to be copied to where it is needed
    ///
    /// DIR/master goes to the masters and DIR/worker to the workers (--security-dir there), DIR/admin, DIR/operate and DIR/view to
    /// people (~/.config/firesteel/security, or submit --security-dir). Keep DIR/authority offline: who has it can be anybody.
    InitSecurity {
        dir: PathBuf,
        /// A name or address by which browsers call masters and workers; may be repeated [default: this machine's own only]
        #[arg(long, value_name = "NAME")]
        host: Vec<String>,
        /// Make new certificates under the authorities that are there. Masters and workers take them when they start again
        #[arg(long)]
        renew: bool,
    },
    /// Give people tokens, and take them back
    #[command(subcommand)]
    Token(TokenTool),
    /// Say what is its owner's and administrators' alone
    ///
    /// on: killing an application, and reading its results and logs. all: also errors, plans, settings, sources and tables; it makes a key that
    /// encrypts the masters' logs and backups, too. A new directory has all.
    Owners {
        dir: PathBuf,
        #[arg(value_parser = ["all", "on", "off"])]
        switch: String,
    },
}

#[derive(Debug, Clone, Subcommand)]
pub enum TokenTool {
    /// Make a token: DIR/NAME is for its owner
    Add {
        dir: PathBuf,
        name: String,
        /// view, operate or admin; each includes the ones before it
        #[arg(long, value_name = "ACCESS")]
        access: Access,
        /// It stops to count after so many days [default: never]
        #[arg(long, value_name = "DAYS")]
        expires: Option<u32>,
    },
    /// Take a token back
    Revoke { dir: PathBuf, name: String },
    /// Show who has one
    List { dir: PathBuf },
}

/// Does it, and says what to do next. Tokens are never printed.
pub fn run(tool: Tool) -> Result<(), InitError> {
    let said = match tool {
        Tool::InitSecurity { dir, host, renew: true } => {
            firesteel_security::renew(&dir, &host)?;
            format!(
                "new certificates are in {0}/master and {0}/worker: copy them, then start masters and workers again, one by one",
                dir.display()
            )
        }
        Tool::InitSecurity { dir, host, renew: false } => {
            firesteel_security::init(&dir, &host)?;
            format!(
                "{0}/master       for each master: --security-dir\n\
                 {0}/worker       for each worker: --security-dir\n\
                 {0}/admin, operate, view\n\
                 {1}              tokens to begin with: submit --security-dir, or ~/.config/firesteel/security\n\
                 {0}/authority    keep it offline: who has it can be anybody\n\
                 Whoever shares a token shares its tables and applications, so give each person their own:\n  \
                 firesteel-master token add {0} NAME --access operate",
                dir.display(),
                " ".repeat(dir.as_os_str().len())
            )
        }
        Tool::Owners { dir, switch } => {
            let changed = firesteel_security::set_owners(&dir, OwnerRules::named(&switch))?;
            let files = Vec::from_iter(changed.iter().map(|path| path.display().to_string())).join(" and ");
            let key = if changed.len() > 1 {
                ", and the key at the next start. Keep the key: without it no log or backup opens"
            } else {
                ""
            };
            format!("copy {files} to each master; the rule counts at once{key}")
        }
        Tool::Token(TokenTool::Add { dir, name, access, expires }) => {
            let until = expires.map(|days| now() + u64::from(days) * 24 * 3600);
            let change = firesteel_security::add_token(&dir, User { name, access, until })?;
            format!("{} is for its owner\n{}", change.user.display(), to_copy(&change))
        }
        Tool::Token(TokenTool::Revoke { dir, name }) => {
            let change = firesteel_security::revoke_token(&dir, &name)?;
            format!(
                "{name} has no token any more; what runs for them goes on, and nothing else of theirs starts\n{}",
                to_copy(&change)
            )
        }
        Tool::Token(TokenTool::List { dir }) => {
            let users = firesteel_security::list_tokens(&dir)?;
            users.iter().map(line).collect::<Vec<_>>().join("\n")
        }
    };
    // Whoever closed standard output does not want to know.
    let _ = writeln!(io::stdout(), "{said}");
    Ok(())
}

fn to_copy(change: &TokenChange) -> String {
    let files: Vec<String> = change.changed.iter().map(|path| path.display().to_string()).collect();
    format!("copy {} to the machines where they are used; they count at once", files.join(" and "))
}

fn line(user: &User) -> String {
    let until = match user.until {
        None => "never expires".to_owned(),
        Some(until) => match until.checked_sub(now()) {
            None | Some(0) => "has expired".to_owned(),
            Some(left) => format!("expires in {} d", left.div_ceil(24 * 3600)),
        },
    };
    format!("{:<24} {:<8} {until}", user.name, user.access.as_str())
}

fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO).as_secs()
}
