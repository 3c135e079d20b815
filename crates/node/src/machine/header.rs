//! A state as a snapshot, chunk by chunk: all but the keys first, then the keys.

use super::{Fences, Keys, Machine, State, Waiters};
use crate::catalog::{Beside, Catalog, Move, Orders, Shared};
use crate::message::GroupId;
use crate::restore::Loading;
use crate::session::Sessions;
use alloc::collections::BTreeMap;
use data::Db;
use stdx::{Bytes, Mutant, NodeId, Planted, WallClock};
use storage::Lookup;
use wire::{Reader, Wire, WireError, wire_enum};

/// The first chunk of a snapshot: all but the keys. What no restore has touched is written as ever, so that
/// nodes of the release before can read it.
#[derive(Clone, Debug)]
enum Header {
    Catalog {
        applied: u64,
        time: WallClock,
        sessions: Sessions,
        catalog: Box<Catalog>,
    },
    Keyspace {
        applied: u64,
        time: WallClock,
        sessions: Sessions,
        fences: BTreeMap<String, u64>,
        removals: Vec<u64>,
    },
    /// A catalog with keyspaces that are being restored.
    Sealing {
        applied: u64,
        time: WallClock,
        sessions: Sessions,
        catalog: Box<Catalog>,
        sealed: Vec<String>,
    },
    /// A catalog with a feature level in force.
    Levelled {
        applied: u64,
        time: WallClock,
        sessions: Sessions,
        catalog: Box<Catalog>,
        sealed: Vec<String>,
        level: u16,
    },
    /// A keyspace that was or is being restored.
    Restored {
        applied: u64,
        time: WallClock,
        sessions: Sessions,
        fences: BTreeMap<String, u64>,
        removals: Vec<u64>,
        loading: Loading,
    },
    /// A catalog with keyspaces that were moved, or that hold no other's keys.
    Grown {
        applied: u64,
        time: WallClock,
        sessions: Sessions,
        catalog: Box<Catalog>,
        sealed: Vec<String>,
        level: u16,
        pure: Vec<String>,
        moves: BTreeMap<String, Move>,
    },
    /// A catalog with a keyspace of several partitions, or one that is being dropped, or with a register of nodes.
    Parted {
        applied: u64,
        time: WallClock,
        sessions: Sessions,
        catalog: Box<Catalog>,
        beside: Beside,
    },
    /// A keyspace that was moved.
    Moved {
        applied: u64,
        time: WallClock,
        sessions: Sessions,
        fences: BTreeMap<String, u64>,
        removals: Vec<u64>,
        loading: Option<Loading>,
        moved: u64,
    },
    /// A keyspace in which clients wait.
    Awaited {
        waiters: Waiters,
        /// All else, as one of the above.
        header: Bytes,
    },
    /// A catalog with settings, or libraries of functions.
    Shared {
        shared: Shared,
        /// All else, as one of the above.
        header: Bytes,
    },
    /// A catalog in which keys over quorums have changed hands.
    Imported {
        imports: BTreeMap<GroupId, u64>,
        /// All else, as one of the above.
        header: Bytes,
    },
    /// A catalog that knows of damaged replicas.
    Damaged {
        replicas: Vec<NodeId>,
        /// All else, as one of the above.
        header: Bytes,
    },
    /// A catalog that has had orders.
    Ordered {
        orders: Orders,
        /// All else, as one of the above.
        header: Bytes,
    },
    /// A keyspace with its sum.
    Summed {
        /// What the entries that follow sum up to.
        entries: u64,
        /// All else, as one of the above.
        header: Bytes,
    },
}

wire_enum!(Header, version 1 {
    1 => Catalog { applied, time, sessions, catalog },
    2 => Keyspace { applied, time, sessions, fences, removals },
    20 => Sealing { applied, time, sessions, catalog, sealed },
    22 => Levelled { applied, time, sessions, catalog, sealed, level },
    21 => Restored { applied, time, sessions, fences, removals, loading },
    30 => Grown { applied, time, sessions, catalog, sealed, level, pure, moves },
    32 => Parted { applied, time, sessions, catalog, beside },
    60 => Awaited { waiters, header },
    70 => Shared { shared, header },
    71 => Imported { imports, header },
    72 => Damaged { replicas, header },
    73 => Summed { entries, header },
    74 => Ordered { orders, header },
    31 => Moved { applied, time, sessions, fences, removals, loading, moved },
});

impl Header {
    /// What a first chunk says of the state itself.
    fn without_sum(first: &[u8]) -> Result<Header, WireError> {
        match Header::decode(&mut Reader::new(first))? {
            Header::Summed { header, .. } => wire::decode_all(&header),
            header => Ok(header),
        }
    }

    /// The index, time, sessions and state of the innermost header.
    fn into_state(self, db: Db) -> Result<(u64, WallClock, Sessions, State), WireError> {
        Ok(match self {
            Header::Awaited { .. }
            | Header::Shared { .. }
            | Header::Imported { .. }
            | Header::Damaged { .. }
            | Header::Ordered { .. }
            | Header::Summed { .. } => {
                return Err(WireError::Invalid("header within a header"));
            }
            Header::Catalog { applied, time, sessions, mut catalog } => {
                catalog.complete(Beside::default())?;
                (applied, time, sessions, State::Catalog(catalog))
            }
            Header::Sealing { applied, time, sessions, mut catalog, sealed } => {
                catalog.complete(Beside { sealed, ..Beside::default() })?;
                (applied, time, sessions, State::Catalog(catalog))
            }
            Header::Levelled { applied, time, sessions, mut catalog, sealed, level } => {
                catalog.complete(Beside { sealed, level, ..Beside::default() })?;
                (applied, time, sessions, State::Catalog(catalog))
            }
            Header::Grown { applied, time, sessions, mut catalog, sealed, level, pure, moves } => {
                catalog.complete(Beside { sealed, level, pure, moves, ..Beside::default() })?;
                (applied, time, sessions, State::Catalog(catalog))
            }
            Header::Parted { applied, time, sessions, mut catalog, beside } => {
                catalog.complete(beside)?;
                (applied, time, sessions, State::Catalog(catalog))
            }
            Header::Keyspace { applied, time, sessions, fences, removals } => {
                (applied, time, sessions, keyspace(db, fences, &removals, (None, 0))?)
            }
            Header::Restored { applied, time, sessions, fences, removals, loading } => {
                (applied, time, sessions, keyspace(db, fences, &removals, (Some(loading), 0))?)
            }
            Header::Moved { applied, time, sessions, fences, removals, loading, moved } => {
                (applied, time, sessions, keyspace(db, fences, &removals, (loading, moved))?)
            }
        })
    }
}

impl Machine {
    /// Freezes a consistent view and answers the snapshot's first chunk.
    pub fn freeze(&mut self) -> Vec<u8> {
        let sessions = if self.planted.is(Mutant::SnapshotWithoutSessions) {
            Sessions::default()
        } else {
            self.sessions.clone()
        };
        let (applied, time) = (self.applied, self.time);
        let header = match &mut self.state {
            State::Catalog(catalog) => {
                let beside = catalog.beside();
                let catalog = catalog.clone();
                if !beside.is_old() {
                    let header = Header::Parted { applied, time, sessions, catalog, beside };
                    return self.with_shared(&header);
                }
                let Beside { sealed, level, pure, moves, .. } = beside;
                if !pure.is_empty() || !moves.is_empty() {
                    Header::Grown { applied, time, sessions, catalog, sealed, level, pure, moves }
                } else if level > 0 {
                    Header::Levelled { applied, time, sessions, catalog, sealed, level }
                } else if sealed.is_empty() {
                    Header::Catalog { applied, time, sessions, catalog }
                } else {
                    Header::Sealing { applied, time, sessions, catalog, sealed }
                }
            }
            State::Keyspace(keys) => {
                keys.db.freeze();
                let (fences, removals) = (keys.fences.by_name.clone(), keys.db.removals());
                let (loading, moved) = (keys.loading, keys.moved);
                match loading {
                    _ if moved > 0 => {
                        Header::Moved { applied, time, sessions, fences, removals, loading, moved }
                    }
                    None => Header::Keyspace { applied, time, sessions, fences, removals },
                    Some(loading) => {
                        Header::Restored { applied, time, sessions, fences, removals, loading }
                    }
                }
            }
        };
        let forgets = self.planted.is(Mutant::SnapshotWithoutWaiters);
        match self.keys().filter(|keys| !keys.waiters.is_empty() && !forgets) {
            None => self.with_shared(&header),
            Some(keys) => {
                let (waiters, header) = (keys.waiters.clone(), wire::encode(&header).into());
                wire::encode(&Header::Awaited { waiters, header })
            }
        }
    }

    /// A header as bytes, with what clients have told the catalog, and when, where keys have come from, and what is
    /// damaged.
    fn with_shared(&self, header: &Header) -> Vec<u8> {
        let header = wire::encode(header);
        let header = match self.as_catalog().and_then(Catalog::shared) {
            None => header,
            Some(shared) => {
                wire::encode(&Header::Shared { shared: shared.clone(), header: header.into() })
            }
        };
        let header = match self.as_catalog().map(Catalog::imports).filter(|it| !it.is_empty()) {
            None => header,
            Some(imports) => wire::encode(&Header::Imported { imports, header: header.into() }),
        };
        let header = match self.as_catalog().map(Catalog::damaged).filter(|it| !it.is_empty()) {
            None => header,
            Some(replicas) => wire::encode(&Header::Damaged { replicas, header: header.into() }),
        };
        match self.as_catalog().and_then(Catalog::orders).cloned() {
            None => header,
            Some(orders) => wire::encode(&Header::Ordered { orders, header: header.into() }),
        }
    }

    /// The next chunk of the frozen view, or `None` once all was given.
    pub fn chunk(&mut self, max_bytes: usize) -> Lookup<Vec<u8>> {
        self.keys_mut().map_or(Lookup::Ready(None), |keys| keys.db.chunk(max_bytes))
    }

    /// Drops the frozen view.
    pub fn thaw(&mut self) {
        if let Some(keys) = self.keys_mut() {
            keys.db.thaw();
        }
    }

    /// A state from a snapshot's first chunk, to be completed by [`Machine::load`]. `db` is empty.
    pub fn stage(first: &[u8], db: Db, planted: Planted) -> Result<Machine, WireError> {
        let (mut waiters, mut shared) = (Waiters::default(), Shared::default());
        let (orders, header) = match Header::without_sum(first)? {
            Header::Ordered { orders, header } => (orders, wire::decode_all(&header)?),
            header => (Orders::default(), header),
        };
        let (damaged, header) = match header {
            Header::Damaged { replicas, header } => (replicas, wire::decode_all(&header)?),
            header => (Vec::new(), header),
        };
        let (imports, header) = match header {
            Header::Imported { imports, header } => (imports, wire::decode_all(&header)?),
            header => (BTreeMap::new(), header),
        };
        let header = match header {
            Header::Awaited { waiters: some, header } => {
                waiters = some;
                wire::decode_all(&header)?
            }
            Header::Shared { shared: some, header } => {
                shared = some;
                wire::decode_all(&header)?
            }
            header => header,
        };
        let (applied, time, sessions, mut state) = header.into_state(db)?;
        match &mut state {
            State::Keyspace(keys) => keys.waiters = waiters,
            State::Catalog(catalog) => {
                catalog.set_shared(shared);
                catalog.set_orders(orders);
                catalog.set_imports(&imports);
                catalog.note_damaged(&damaged);
            }
        }
        Ok(Machine { applied, time, sessions, state, published: Vec::new(), planted })
    }

    /// A first chunk that also says what the `entries` sum up to.
    pub(crate) fn promise(first: Vec<u8>, entries: u64) -> Vec<u8> {
        wire::encode(&Header::Summed { entries, header: first.into() })
    }

    /// What it says of that.
    pub(crate) fn promised(first: &[u8]) -> Option<u64> {
        match Header::decode(&mut Reader::new(first)) {
            Ok(Header::Summed { entries, .. }) => Some(entries),
            _ => None,
        }
    }

    /// Adds a later chunk of the same snapshot.
    pub fn load(&mut self, chunk: &[u8]) -> Result<(), WireError> {
        match &mut self.state {
            State::Keyspace(keys) => keys.db.load_chunk(chunk),
            State::Catalog(_) => Err(WireError::Trailing),
        }
    }
}

fn keyspace(
    mut db: Db,
    fences: BTreeMap<String, u64>,
    removals: &[u64],
    (loading, moved): (Option<Loading>, u64),
) -> Result<State, WireError> {
    db.set_removals(removals)?;
    let waiters = Waiters::default();
    let fences = Fences::from(fences);
    fences.iter().for_each(|(name, _)| db.set_foreign(name, fences.stands(name)));
    let keys = Keys { db, fences, loading, moved, waiters };
    Ok(State::Keyspace(Box::new(keys)))
}
