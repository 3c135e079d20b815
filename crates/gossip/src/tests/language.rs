//! This crate's words in scripts.

use crate::{
    Config, Detector, Gossip, Message, Output, Packet, Phi, Request, Rumor, Standing, Swim,
};
use protocol::{NodeId, NodeSet};
use sim::script::Language;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::format;
use std::rc::Rc;
use std::string::{String, ToString};
use std::vec::Vec;
use stdx::Duration;

/// Counts the starts of each member, as a host does durably.
#[derive(Clone, Default)]
pub(super) struct Words(Rc<RefCell<BTreeMap<NodeId, u64>>>);

fn ids(word: &str) -> NodeSet {
    word.split(',').map(|id| NodeId(id.parse().expect("an id"))).collect()
}

fn standing(standing: Standing) -> &'static str {
    match standing {
        Standing::Alive => "alive",
        Standing::Suspect => "suspect",
        Standing::Dead => "dead",
        Standing::Left => "left",
    }
}

fn incarnation(of: crate::Incarnation) -> String {
    format!("{}.{}", of.life, of.raised)
}

fn rumor(Rumor { node, member, by }: &Rumor) -> String {
    let meta = String::from_utf8_lossy(&member.meta);
    let meta = if meta.is_empty() { String::new() } else { format!(" `{meta}`") };
    let by = if member.standing == Standing::Suspect { format!(" by {by}") } else { String::new() };
    let (standing, incarnation) = (standing(member.standing), incarnation(member.incarnation));
    format!("{node} {standing} {incarnation}{meta}{by}")
}

fn rumors(rumors: &[Rumor]) -> String {
    rumors.iter().map(rumor).collect::<Vec<_>>().join(", ")
}

impl Language for Words {
    type Core = Gossip;

    /// The detector (`heartbeat`, `phi`, `swim`, `lifeguard`), then `founded-by 1,2`: the others join through node 1;
    /// `foreign 3`: of another cluster.
    fn config(&self, id: NodeId, nodes: &NodeSet, options: &[String]) -> Config {
        let mut lives = self.0.borrow_mut();
        let life = lives.entry(id).or_default();
        *life += 1;
        let mut config = Config { founders: nodes.clone(), ..Config::new(id, 7, *life) };
        let interval = config.interval;
        let options: Vec<&str> = options.iter().map(String::as_str).collect();
        let (detector, rest) = options.split_first().expect("a detector");
        config.detector = match *detector {
            "heartbeat" => Detector::Heartbeat { timeout: Duration::from_secs(5) },
            "phi" => Detector::Phi(Phi::new(interval)),
            "swim" => Detector::Swim(Swim { lifeguard: false, ..Swim::default() }),
            "lifeguard" => Detector::Swim(Swim::default()),
            other => panic!("no such detector: {other}"),
        };
        for pair in rest.chunks(2) {
            match pair {
                ["founded-by", founders] => {
                    let founders = ids(founders);
                    let joins = !founders.contains(id);
                    config.founders = if joins { NodeSet::new() } else { founders };
                    config.seeds = if joins { ids("1") } else { NodeSet::new() };
                }
                ["foreign", strangers] if ids(strangers).contains(id) => config.cluster = 8,
                ["foreign", _] => {}
                _ => panic!("no such option: {pair:?}"),
            }
        }
        config
    }

    fn request(&self, _: &NodeSet, words: &[&str]) -> Result<Request, String> {
        match words {
            ["describe", meta] => Ok(Request::Describe { meta: meta.as_bytes().into() }),
            ["leave"] => Ok(Request::Leave),
            _ => Err(format!("no such request: {}", words.join(" "))),
        }
    }

    fn message(&self, packet: &Packet) -> String {
        let number = |number: &u64| format!("{}#{}", number >> 32, number & 0xffff_ffff);
        let arrow = match &packet.message {
            Message::Heartbeat => "Heartbeat".into(),
            Message::Ping { number: n } => format!("Ping {}", number(n)),
            Message::PingReq { number: n, target } => format!("PingReq {} of {target}", number(n)),
            Message::Ack { number: n } => format!("Ack {}", number(n)),
            Message::Nack { number: n } => format!("Nack {}", number(n)),
            Message::Pull { after } => format!("Pull after {after}"),
            Message::Page { members, more } => {
                let more = if *more { " and more" } else { "" };
                format!("Page [{}]{more}", rumors(members))
            }
            Message::Foreign => format!("Foreign: cluster {}", packet.cluster),
        };
        match packet.rumors.as_slice() {
            [] => arrow,
            news => format!("{arrow} (news: {})", rumors(news)),
        }
    }

    fn record(&self, record: &crate::Nothing) -> String {
        match *record {}
    }

    fn output(&self, output: &Output) -> String {
        match output {
            Output::Seen { node, incarnation: of, standing: now } => {
                format!("sees {node} {} {}", standing(*now), incarnation(*of))
            }
            Output::Foreign { seed, cluster } => format!("{seed} belongs to cluster {cluster}"),
            Output::Outlived { life } => format!("is outlived by its life {life}"),
            Output::Told => "has told enough others".into(),
        }
    }

    fn state(&self, core: &Gossip) -> String {
        let shown = core.members().map(|(node, member)| {
            let now = standing(core.standing(node).expect("a member"));
            format!("{node} {now} {}", incarnation(member.incarnation))
        });
        let news = match core.news() {
            0 => String::new(),
            news => format!("; news of {news}"),
        };
        let ways: String =
            core.detours().map(|(to, via)| format!("; {to} by way of {via}")).collect();
        format!("{}{news}{ways}", shown.collect::<Vec<_>>().join(", "))
    }

    fn ignored(&self, core: &Gossip) -> Option<String> {
        core.ignored().map(|why| why.to_string())
    }
}
