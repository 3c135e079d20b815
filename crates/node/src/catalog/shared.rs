//! What clients have told the whole cluster, beside keyspaces and users: settings that hold everywhere, and libraries
//! of functions.

use super::{Catalog, Changed};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use data::Classes;
use data::script::Library;
use stdx::NodeId;
use wire::wire_struct;

/// The name of the setting that says which changes of keys are published.
pub(crate) const NOTIFY: &str = "notify-keyspace-events";
/// All libraries have no more bytes than this: a snapshot of the catalog has them in one piece.
const MOST_BYTES: usize = 4 << 20;

/// A node has 256 tokens for each.
const HEAVIEST: u32 = 16;

fn weight_of(node: NodeId) -> String {
    format!("weight-of-node-{node}")
}

/// Empty where nobody said anything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Shared {
    /// By Redis' names; and the weights of nodes.
    settings: BTreeMap<String, String>,
    /// By their own.
    libraries: BTreeMap<String, Library>,
}

wire_struct!(Shared { settings, libraries });

impl Shared {
    fn is_empty(&self) -> bool {
        self.settings.is_empty() && self.libraries.is_empty()
    }
}

impl Catalog {
    /// What a snapshot has of it, if there is anything.
    pub(crate) fn shared(&self) -> Option<&Shared> {
        Some(&self.shared).filter(|shared| !shared.is_empty())
    }

    /// How many bytes users and libraries take in a snapshot; it encodes them to tell.
    pub(crate) fn shared_bytes(&self) -> usize {
        let users = self.users().map(|(name, user)| name.len() + wire::encode(user).len());
        users.chain(self.libraries().values().map(|library| wire::encode(library).len())).sum()
    }

    /// What a snapshot had of it.
    pub(crate) fn set_shared(&mut self, shared: Shared) {
        self.shared = shared;
    }

    pub(super) fn setting(&self, name: &str) -> Option<&String> {
        self.shared.settings.get(name)
    }

    /// Which changes of keys are published.
    pub(crate) fn notified(&self) -> Classes {
        let letters = self.setting(NOTIFY);
        letters.and_then(|letters| Classes::parse(letters.as_bytes())).unwrap_or_default()
    }

    /// How many times the replicas of a usual node this one is to hold.
    pub(crate) fn weight(&self, node: NodeId) -> u32 {
        let said = self.setting(&weight_of(node));
        said.and_then(|digits| digits.parse().ok()).unwrap_or(1)
    }

    pub(super) fn weigh(&mut self, node: NodeId, weight: u32) -> Result<(), String> {
        self.register.get(node).ok_or(format!("no node {node} in this cluster"))?;
        if !(1..=HEAVIEST).contains(&weight) {
            return Err(format!("weight {weight}: expected 1 to {HEAVIEST}"));
        }
        self.change_settings(vec![(weight_of(node), weight.to_string())]);
        Ok(())
    }

    /// All libraries, by name.
    pub fn libraries(&self) -> &BTreeMap<String, Library> {
        &self.shared.libraries
    }

    pub(super) fn change_settings(&mut self, settings: Vec<(String, String)>) -> Changed {
        self.shared.settings.extend(settings);
        self.epoch += 1;
        Changed::Announced(self.epoch)
    }

    /// New libraries, in place of all others if they are to be the only ones, and of those of their names if `replace`;
    /// all of them or none.
    pub(super) fn change_libraries(
        &mut self,
        new: Vec<(String, Option<Library>)>,
        (only, replace): (bool, bool),
    ) -> Changed {
        let mut all = if only { BTreeMap::new() } else { self.shared.libraries.clone() };
        for (name, library) in new {
            match library {
                Some(_) if !replace && all.contains_key(&name) => {
                    return Changed::Refused(format!("Library '{name}' already exists"));
                }
                Some(library) => _ = all.insert(name, library),
                None if all.remove(&name).is_none() => {
                    return Changed::Refused("Library not found".into());
                }
                None => {}
            }
        }
        let mut names: Vec<&str> = all.values().flat_map(Library::functions).collect();
        names.sort_unstable();
        if let Some([twice, _]) = names.array_windows().find(|[one, other]| one == other) {
            return Changed::Refused(format!("Function {twice} already exists"));
        }
        let bytes = all.values().map(Library::bytes_len).sum::<usize>();
        if bytes > MOST_BYTES {
            let text = format!("all libraries would have {bytes} bytes, more than {MOST_BYTES}");
            return Changed::Refused(text);
        }
        self.shared.libraries = all;
        self.epoch += 1;
        Changed::Announced(self.epoch)
    }
}
