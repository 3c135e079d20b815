//! The table `[tls]`: certificates, and who has to show or see them.

use serde::Deserialize;
use server::{Secured, TlsFiles, TlsOptions};
use std::path::PathBuf;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Tls {
    certificate: PathBuf,
    key: PathBuf,
    authority: PathBuf,
    client_authority: Option<PathBuf>,
    #[serde(default)]
    clients: Clients,
    #[serde(default)]
    peers: Peers,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Clients {
    Off,
    Accepted,
    #[default]
    Required,
    Certified,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Peers {
    Off,
    Accepted,
    Preferred,
    #[default]
    Required,
}

impl From<Tls> for TlsOptions {
    fn from(table: Tls) -> TlsOptions {
        let Tls { certificate, key, authority, client_authority, clients, peers } = table;
        TlsOptions {
            files: TlsFiles { certificate, key, authority, client_authority },
            clients: match clients {
                Clients::Off => Secured::Off,
                Clients::Accepted => Secured::Accepted,
                Clients::Required | Clients::Certified => Secured::Required,
            },
            certified: matches!(clients, Clients::Certified),
            peers: match peers {
                Peers::Off => Secured::Off,
                Peers::Accepted => Secured::Accepted,
                Peers::Preferred => Secured::Preferred,
                Peers::Required => Secured::Required,
            },
        }
    }
}
