//! As whom the tools speak.

/// Holds the password where `--password` is not given: other users of a machine can read a command line.
const VARIABLE: &str = "ATOLL_PASSWORD";

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Login {
    /// Speak as this user (docs/users.md) instead of `default`
    #[arg(long, global = true, value_name = "NAME")]
    user: Option<String>,
    /// Its password; or set ATOLL_PASSWORD, which `ps` does not show
    #[arg(long, global = true)]
    password: Option<String>,
    /// The environment does not speak for a node: one without a password would join a cluster that has one.
    #[arg(skip)]
    is_settled: bool,
}

impl Login {
    /// As `default`, with this password or none.
    pub(crate) fn by(password: Option<String>) -> Login {
        Login { user: None, password, is_settled: true }
    }

    /// Whether the command line names a user.
    pub(crate) fn names_user(&self) -> bool {
        self.user.is_some()
    }

    /// Where to say a password that is missing.
    pub(crate) fn advice(&self) -> &'static str {
        match self.is_settled {
            true => "set `requirepass` in node.toml as the other nodes do, or join with --user",
            false => "give it by --password or ATOLL_PASSWORD",
        }
    }

    /// Whether the command line says anything of it.
    pub(crate) fn is_given(&self) -> bool {
        self.user.is_some() || self.password.is_some()
    }

    /// `AUTH`, user and password, if there is something to say.
    pub(crate) fn words(&self) -> Option<[String; 3]> {
        let kept = || std::env::var(VARIABLE).ok().filter(|it| !it.is_empty() && !self.is_settled);
        let password = self.password.clone().or_else(kept);
        let user = self.user.clone().or_else(|| password.as_ref().map(|_| "default".into()))?;
        Some(["AUTH".into(), user, password.unwrap_or_default()])
    }
}
