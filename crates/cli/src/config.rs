//! `node.toml`. Every key is in docs/configuration.md; every error names file, line, key and what was expected.

use crate::logging::{Format, Level};
use crate::nodes;
use node::contract::{self, Contract};
use serde::de::{Deserializer, Error as _, Unexpected};
use serde::{Deserialize, de};
use std::fmt;
use std::net::SocketAddr;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;
use stdx::NodeId;
use toml::Spanned;

mod identity;
mod tls;

pub(crate) use identity::Begin;

/// A node's configuration, checked.
#[derive(Debug)]
pub(crate) struct Config {
    pub(crate) cluster: String,
    /// None if the cluster gives it one, or has.
    pub(crate) node: Option<NodeId>,
    pub(crate) dir: PathBuf,
    pub(crate) client: SocketAddr,
    pub(crate) peer: SocketAddr,
    pub(crate) http: Option<SocketAddr>,
    pub(crate) etcd: Option<SocketAddr>,
    /// The founding members; of a node that joins later, none.
    pub(crate) join: Vec<Member>,
    /// Whom a new node asks to let it join.
    pub(crate) seed: Option<String>,
    /// Where others reach this node.
    pub(crate) address: node::Address,
    /// Empty: none.
    pub(crate) zone: String,
    pub(crate) default_contract: Option<Contract>,
    pub(crate) detector: node::Detector,
    pub(crate) replace_after: Option<Duration>,
    pub(crate) rebalance: bool,
    pub(crate) clock_error: Option<Duration>,
    pub(crate) request_timeout: Duration,
    pub(crate) election_timeout: Option<Duration>,
    pub(crate) requirepass: Option<String>,
    pub(crate) cluster_mode: bool,
    pub(crate) pipeline_order: Order,
    pub(crate) hang_up: HangUp,
    pub(crate) tls: Option<server::TlsOptions>,
    pub(crate) max_value: usize,
    pub(crate) max_clients: Option<usize>,
    /// Zero: off.
    pub(crate) busy_poll: Option<Duration>,
    /// Zero: off.
    pub(crate) scrub: Option<Duration>,
    /// Zero: off.
    pub(crate) disk_reserve: Option<u64>,
    pub(crate) snapshot_bytes: Option<u64>,
    pub(crate) test_brake: Option<PathBuf>,
    pub(crate) found_at_once: bool,
    pub(crate) transfer_rate: u64,
    /// Zero: off.
    pub(crate) memory: Option<u64>,
    pub(crate) sizes: node::Sizes,
    pub(crate) log_level: Option<Level>,
    pub(crate) log_format: Option<Format>,
}

/// Whether the commands of a pipeline keep their order from one partition to another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Order {
    #[default]
    All,
    /// Only those that share a key do.
    Key,
}

/// As [`node::HangUp`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum HangUp {
    Never,
    #[default]
    Stopping,
    Unavailable,
}

/// A founding member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Member {
    #[serde(deserialize_with = "id")]
    pub(crate) node: NodeId,
    #[serde(deserialize_with = "place")]
    pub(crate) peer: String,
    #[serde(deserialize_with = "place")]
    pub(crate) client: String,
}

/// What is wrong, and where.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ConfigError {
    file: String,
    line: Option<usize>,
    key: Option<String>,
    message: String,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.file)?;
        if let Some(line) = self.line {
            write!(f, ":{line}")?;
        }
        if let Some(key) = &self.key {
            write!(f, ": {key}")?;
        }
        write!(f, ": {}", self.message)
    }
}

/// The file as it stands. Keys that must be there are optional here, so that their absence gets a sentence
/// that says what belongs there.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct File {
    cluster: Option<Spanned<String>>,
    #[serde(default, deserialize_with = "some_id")]
    node: Option<Spanned<NodeId>>,
    dir: Option<PathBuf>,
    #[serde(default, deserialize_with = "socket")]
    client: Option<SocketAddr>,
    #[serde(default, deserialize_with = "socket")]
    peer: Option<SocketAddr>,
    #[serde(default, deserialize_with = "socket")]
    http: Option<SocketAddr>,
    etcd: Option<SocketAddr>,
    #[serde(default)]
    join: Vec<Spanned<Member>>,
    #[serde(default, deserialize_with = "some_place")]
    seed: Option<String>,
    #[serde(default, deserialize_with = "some_place")]
    advertise_client: Option<String>,
    #[serde(default, deserialize_with = "some_place")]
    advertise_peer: Option<String>,
    zone: Option<Spanned<String>>,
    default_contract: Option<Spanned<String>>,
    #[serde(default, deserialize_with = "detector")]
    detector: node::Detector,
    #[serde(default, deserialize_with = "span")]
    replace_after: Option<Duration>,
    rebalance: Option<bool>,
    #[serde(default, deserialize_with = "span")]
    clock_error: Option<Duration>,
    #[serde(default, deserialize_with = "span")]
    request_timeout: Option<Duration>,
    #[serde(default, deserialize_with = "election_timeout")]
    election_timeout: Option<Duration>,
    requirepass: Option<Spanned<String>>,
    #[serde(default)]
    cluster_mode: bool,
    #[serde(default)]
    pipeline_order: Order,
    #[serde(default)]
    hang_up: HangUp,
    tls: Option<tls::Tls>,
    #[serde(default, deserialize_with = "size")]
    max_value: Option<u64>,
    max_clients: Option<usize>,
    #[serde(default, deserialize_with = "busy_poll")]
    busy_poll: Option<Duration>,
    #[serde(default, deserialize_with = "scrub")]
    scrub: Option<Duration>,
    #[serde(default, deserialize_with = "reserve")]
    disk_reserve: Option<u64>,
    #[serde(default, deserialize_with = "size")]
    snapshot_bytes: Option<u64>,
    test_brake: Option<PathBuf>,
    #[serde(default)]
    found_at_once: bool,
    #[serde(default, deserialize_with = "size")]
    transfer_rate: Option<u64>,
    #[serde(default, deserialize_with = "memory")]
    memory: Option<u64>,
    #[serde(default, deserialize_with = "size")]
    split_bytes: Option<u64>,
    split_rate: Option<u64>,
    #[serde(default, deserialize_with = "size")]
    merge_bytes: Option<u64>,
    log_level: Option<Level>,
    log_format: Option<Format>,
}

impl Config {
    /// Reads and checks the text of `file`.
    pub(crate) fn parse(file: &str, text: &str, begin: Begin<'_>) -> Result<Config, ConfigError> {
        let source = Source { file, text };
        let mut read: File = toml::from_str(text)
            .map_err(|e| source.error(e.span(), e.message().trim_end().to_owned()))?;
        let name = "the cluster's name, such as \"blue\"";
        let cluster = source.needed("cluster", read.cluster.take(), name)?;
        if cluster.get_ref().is_empty() || cluster.get_ref().len() > 64 {
            return Err(source.at(&cluster, "expected a name of 1 to 64 bytes".to_owned()));
        }
        let dir =
            source.needed("dir", read.dir.take(), "the data folder, such as \"/var/lib/atoll\"")?;
        let listen = "an address to listen on, such as \"127.0.0.1:7001\"";
        let client = source.needed("client", read.client, listen)?;
        let peer = source.needed("peer", read.peer, listen)?;
        let (node, address) = source.identity(&mut read, begin, (client, peer))?;
        if let Some(password) = &read.requirepass
            && password.get_ref().is_empty()
        {
            let expected = "expected a password; leave the key out to have none".to_owned();
            return Err(source.at(password, expected));
        }
        if let Some(zone) = &read.zone {
            contract::check_zone(zone.get_ref()).map_err(|e| source.at(zone, e.message))?;
        }
        let contract = read.default_contract.map(|words| source.contract(&words, read.join.len()));
        let max_value = read.max_value.map_or(Ok(nodes::MAX_VALUE), usize::try_from);
        let usual = nodes::request_timeout(read.election_timeout);
        Ok(Config {
            cluster: cluster.into_inner(),
            node,
            dir,
            client,
            peer,
            http: read.http,
            etcd: read.etcd,
            join: read.join.into_iter().map(Spanned::into_inner).collect(),
            seed: read.seed,
            address,
            zone: read.zone.map(Spanned::into_inner).unwrap_or_default(),
            default_contract: contract.transpose()?,
            detector: read.detector,
            replace_after: read.replace_after,
            rebalance: read.rebalance.unwrap_or(true),
            clock_error: read.clock_error,
            request_timeout: read.request_timeout.unwrap_or(usual),
            election_timeout: read.election_timeout,
            requirepass: read.requirepass.map(Spanned::into_inner),
            cluster_mode: read.cluster_mode,
            hang_up: read.hang_up,
            pipeline_order: read.pipeline_order,
            tls: read.tls.map(Into::into),
            max_value: max_value.expect("a size is limited to what a usize holds"),
            max_clients: read.max_clients,
            busy_poll: read.busy_poll,
            scrub: read.scrub,
            disk_reserve: read.disk_reserve,
            snapshot_bytes: read.snapshot_bytes,
            test_brake: read.test_brake,
            found_at_once: read.found_at_once,
            transfer_rate: read.transfer_rate.unwrap_or(nodes::TRANSFER_RATE),
            memory: read.memory,
            sizes: node::Sizes {
                split_bytes: read.split_bytes.unwrap_or(0),
                split_rate: read.split_rate.unwrap_or(0),
                merge_bytes: read.merge_bytes.unwrap_or(0),
            },
            log_level: read.log_level,
            log_format: read.log_format,
        })
    }
}

/// The file, to point into.
struct Source<'a> {
    file: &'a str,
    text: &'a str,
}

impl Source<'_> {
    fn error(&self, span: Option<Range<usize>>, message: String) -> ConfigError {
        let before = span.and_then(|span| self.text.get(..span.start));
        let line = before.map(|before| before.matches('\n').count() + 1);
        let key = line.and_then(|number| {
            let line = self.text.lines().nth(number - 1)?.trim();
            let key = line.split_once('=').map_or(line, |(key, _)| key).trim();
            (!key.is_empty()).then(|| format!("`{key}`"))
        });
        // The parser repeats what it has found, and logs are read by more people than this file.
        let tells = key.as_deref() == Some("`requirepass`") && message.starts_with("invalid type");
        let message = if tells { "expected a password in quotes".to_owned() } else { message };
        ConfigError { file: self.file.to_owned(), line, key, message }
    }

    fn at<T>(&self, place: &Spanned<T>, message: String) -> ConfigError {
        self.error(Some(place.span()), message)
    }

    fn needed<T>(&self, key: &str, value: Option<T>, expected: &str) -> Result<T, ConfigError> {
        value.ok_or_else(|| ConfigError {
            file: self.file.to_owned(),
            line: None,
            key: Some(format!("`{key}`")),
            message: format!("the key is missing: expected {expected}"),
        })
    }

    /// A contract that this binary serves.
    fn contract(&self, words: &Spanned<String>, members: usize) -> Result<Contract, ConfigError> {
        let members = u16::try_from(members).unwrap_or(u16::MAX);
        let contract = contract::parse(&[words.get_ref()], members)
            .and_then(|contract| contract::built(&contract, members).map(|()| contract));
        contract.map_err(|error| self.at(words, error.to_string()))
    }
}

fn parsed<'de, D: Deserializer<'de>, T>(
    from: D,
    expected: &str,
    parse: impl FnOnce(&str) -> Option<T>,
) -> Result<T, D::Error> {
    let text = String::deserialize(from)?;
    parse(&text).ok_or_else(|| D::Error::invalid_value(Unexpected::Str(&text), &expected))
}

fn id<'de, D: Deserializer<'de>>(from: D) -> Result<NodeId, D::Error> {
    let number = i64::deserialize(from)?;
    let id = u64::try_from(number).ok().filter(|id| *id > 0).map(NodeId);
    let expected = "the number of a node, at least 1";
    id.ok_or_else(|| de::Error::invalid_value(Unexpected::Signed(number), &expected))
}

fn some_id<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Spanned<NodeId>>, D::Error> {
    #[derive(Deserialize)]
    struct Id(#[serde(deserialize_with = "id")] NodeId);
    let id = Spanned::<Id>::deserialize(from)?;
    let span = id.span();
    Ok(Some(Spanned::new(span, id.into_inner().0)))
}

fn socket<'de, D: Deserializer<'de>>(from: D) -> Result<Option<SocketAddr>, D::Error> {
    let expected = "an IP address and a port, such as \"127.0.0.1:7001\"";
    parsed(from, expected, |text| text.parse().ok()).map(Some)
}

/// Where others find a node: names are resolved at each attempt.
fn place<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    parsed(from, PLACE, |text| host_and_port(text).ok())
}

fn some_place<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
    place(from).map(Some)
}

const PLACE: &str = "a host and a port, such as \"10.0.0.1:7101\"";

/// The text, if it is such a place.
pub(crate) fn host_and_port(text: &str) -> Result<String, String> {
    let port = text.rsplit_once(':').filter(|(host, _)| !host.is_empty()).map(|(_, port)| port);
    let port = port.and_then(|port| port.parse().ok()).filter(|port: &u16| *port > 0);
    port.map(|_| text.to_owned()).ok_or_else(|| format!("expected {PLACE}"))
}

fn detector<'de, D: Deserializer<'de>>(from: D) -> Result<node::Detector, D::Error> {
    parsed(from, "\"swim\", \"phi\" or \"heartbeat\"", |text| match text {
        "swim" => Some(node::Detector::Swim),
        "phi" => Some(node::Detector::Phi),
        "heartbeat" => Some(node::Detector::Heartbeat),
        _ => None,
    })
}

fn time(text: &str) -> Option<Duration> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
    let number: u64 = number.parse().ok().filter(|n| *n > 0)?;
    match unit.trim() {
        "ms" => Some(Duration::from_millis(number)),
        "s" => Some(Duration::from_secs(number)),
        "m" => number.checked_mul(60).map(Duration::from_secs),
        "h" => number.checked_mul(3600).map(Duration::from_secs),
        _ => None,
    }
}

fn span<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Duration>, D::Error> {
    parsed(from, "a time above zero, such as \"5s\" or \"500ms\"", time).map(Some)
}

fn election_timeout<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Duration>, D::Error> {
    let read = |text: &str| time(text).filter(|it| nodes::ELECTION_TIMEOUTS.contains(it));
    parsed(from, "a time from \"300ms\" to \"5s\"", read).map(Some)
}

fn scrub<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Duration>, D::Error> {
    let read = |text: &str| if text == "off" { Some(Duration::ZERO) } else { time(text) };
    parsed(from, "\"off\", or a time above zero, such as \"1h\"", read).map(Some)
}

fn busy_poll<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Duration>, D::Error> {
    parsed(from, "\"off\", or a time from \"1us\" to \"10ms\"", |text| {
        let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
        let micros: u64 = match (number, unit.trim()) {
            ("", "off") => return Some(Duration::ZERO),
            (_, "us") => number.parse().ok()?,
            (_, "ms") => number.parse::<u64>().ok()?.checked_mul(1000)?,
            _ => return None,
        };
        (1..=10_000).contains(&micros).then(|| Duration::from_micros(micros))
    })
    .map(Some)
}

fn size<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    parsed(from, "a size from \"1KiB\" to \"512MiB\"", |text| {
        let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
        let number: u64 = number.parse().ok()?;
        let bytes = match unit.trim() {
            "KiB" => number.checked_mul(1 << 10)?,
            "MiB" => number.checked_mul(1 << 20)?,
            _ => return None,
        };
        (1 << 10..=server::LARGEST_VALUE as u64).contains(&bytes).then_some(bytes)
    })
    .map(Some)
}

fn large_size(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
    let number: u64 = number.parse().ok()?;
    match unit.trim() {
        "MiB" => number.checked_mul(1 << 20),
        "GiB" => number.checked_mul(1 << 30),
        _ => None,
    }
}

fn memory<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    parsed(from, "\"off\", or a size from \"16MiB\" to \"1024GiB\"", |text| match text {
        "off" => Some(0),
        _ => large_size(text)
            .filter(|bytes| (crate::budget::LEAST_MEMORY..=1024 << 30).contains(bytes)),
    })
    .map(Some)
}

fn reserve<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    parsed(from, "\"off\", or a size from \"128MiB\" to \"1000000000GiB\"", |text| match text {
        "off" => Some(0),
        _ => large_size(text).filter(|bytes| (128 << 20..=1_000_000_000 << 30).contains(bytes)),
    })
    .map(Some)
}

#[cfg(test)]
mod tests;
