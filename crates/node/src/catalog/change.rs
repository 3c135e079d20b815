//! What may happen to the catalog.

use super::{Cut, NodeChange, Refusal};
use crate::contract::Contract;
use crate::user::User;
use alloc::string::String;
use alloc::vec::Vec;
use data::script::Library;
use stdx::NodeId;
use wire::wire_enum;

/// A change of the catalog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Announce a keyspace.
    Create {
        /// Its name, valid by [`crate::contract::check_name`].
        name: String,
        /// What it promises.
        contract: Contract,
    },
    /// No group holds a key with its prefix: serve it.
    Activate {
        /// Its name.
        name: String,
        /// The epoch that announced it.
        epoch: u64,
    },
    /// Some group holds such keys: forget it.
    Refuse {
        /// Its name.
        name: String,
        /// Which declaration, and why.
        refusal: Refusal,
    },
    /// As `Create`, for a keyspace that serves nobody until it is opened: it is to be restored from a backup.
    CreateSealed {
        /// Its name.
        name: String,
        /// What it promises.
        contract: Contract,
    },
    /// `default`, which cannot be declared anew, serves nobody until it is opened.
    Seal {
        /// The catalog's epoch: a request that comes after the restore is over closes nothing.
        epoch: u64,
    },
    /// Its group has the whole backup: serve it.
    Open {
        /// Its name.
        name: String,
    },
    /// All members speak this feature level: it is in force.
    Raise {
        /// The level.
        level: u16,
    },
    /// As `Create`, for a keyspace that holds no key with the prefix of another: declarations pass it by.
    CreatePure {
        /// Its name.
        name: String,
        /// What it promises.
        contract: Contract,
    },
    /// As one of those three, by somebody who knows which nodes are down.
    CreateWithout {
        /// Its name.
        name: String,
        /// What it promises.
        contract: Contract,
        /// As `CreateSealed`.
        sealed: bool,
        /// As `CreatePure`.
        pure: bool,
        /// No partition shall need them for a majority.
        silent: Vec<NodeId>,
    },
    /// From now on it may hold keys with any prefix that no keyspace has: somebody who selected it uses one.
    Mix {
        /// Its name.
        name: String,
    },
    /// Its replicas shall be on these nodes.
    Move {
        /// Its name.
        name: String,
        /// The nodes.
        nodes: Vec<NodeId>,
    },
    /// As `Move`, unless the register of nodes has changed: what it was planned for may have been taken back.
    MoveAsPlanned {
        /// Its name.
        name: String,
        /// The nodes.
        nodes: Vec<NodeId>,
        /// The version of the register by which they were chosen.
        register: u64,
    },
    /// Give up its move, if that can be.
    Recall {
        /// Its name.
        name: String,
    },
    /// Its group has done with a move.
    Moved {
        /// Its name.
        name: String,
        /// The epoch that announced the move.
        epoch: u64,
        /// Whether the members are those of before.
        given_up: bool,
    },
    /// These replicas will never speak again.
    Damaged {
        /// Their ids.
        replicas: Vec<NodeId>,
    },
    /// It shall be no more: from now on it serves nobody.
    Drop {
        /// Its name.
        name: String,
    },
    /// As `Drop`, whatever is under way, by an operator who vouches that some nodes will never serve it again.
    DropWithout {
        /// Its name.
        name: String,
        /// The nodes.
        lost: Vec<NodeId>,
    },
    /// All its groups are closed: forget it.
    Dropped {
        /// Its name.
        name: String,
        /// The epoch that announced its end.
        epoch: u64,
    },
    /// As `Dropped`, for `default`: an empty one is announced in its place.
    Renew {
        /// The epoch that announced its end.
        epoch: u64,
        /// They get no replica, if the others will do.
        silent: Vec<NodeId>,
    },
    /// Its contract is this now.
    Alter {
        /// Its name.
        name: String,
        /// As the one it has, but for what may change.
        contract: Contract,
    },
    /// As `Alter`, by somebody who knows which nodes are down.
    AlterWithout {
        /// Its name.
        name: String,
        /// As the one it has, but for what may change.
        contract: Contract,
        /// They get no replica, and are the first to lose one.
        silent: Vec<NodeId>,
    },
    /// As `AlterWithout`, unless the keyspace has changed: the clauses that were not named would change it back.
    AlterAt {
        /// Its name.
        name: String,
        /// The contract that was altered.
        before: Box<Contract>,
        /// As there.
        contract: Contract,
        /// As there.
        silent: Vec<NodeId>,
    },
    /// Keys of it shall change hands.
    Cut {
        /// Its name.
        name: String,
        /// Which, and how.
        cut: Cut,
    },
    /// A stage of that is over.
    Resharded {
        /// Its name.
        name: String,
        /// The epoch that began the stage.
        epoch: u64,
    },
    /// They are copied from the beginning by whoever says so.
    CopyAnew {
        /// Its name.
        name: String,
        /// The epoch that began the present stage.
        epoch: u64,
    },
    /// A change of the register.
    Nodes(NodeChange),
    /// These users are so from now on, or no more.
    Users {
        /// By name.
        users: Vec<(String, Option<User>)>,
    },
    /// Rules were applied to a user.
    Amend {
        /// Its name.
        name: String,
        /// What they were applied to: a password that was taken from it meanwhile must not come back.
        before: Option<Box<User>>,
        /// What came of it.
        user: Box<User>,
    },
    /// These settings are so from now on, at every node.
    Settings {
        /// By Redis' names.
        settings: Vec<(String, String)>,
    },
    /// These libraries of functions are there from now on, or no more.
    Libraries {
        /// By name.
        libraries: Vec<(String, Option<Library>)>,
        /// All others go.
        only: bool,
        /// They may take the place of others of their names.
        replace: bool,
    },
}

impl Change {
    /// A declaration that goes around these nodes; any other change as it is.
    pub(crate) fn without(self, silent: Vec<NodeId>) -> Change {
        let (name, contract, sealed, pure) = match self {
            Change::Create { name, contract } => (name, contract, false, false),
            Change::CreateSealed { name, contract } => (name, contract, true, false),
            Change::CreatePure { name, contract } => (name, contract, false, true),
            other => return other,
        };
        Change::CreateWithout { name, contract, sealed, pure, silent }
    }
}

wire_enum!(Change, version 1 {
    1 => Create { name, contract },
    2 => Activate { name, epoch },
    3 => Refuse { name, refusal },
    20 => CreateSealed { name, contract },
    21 => Open { name },
    22 => Raise { level },
    23 => Seal { epoch },
    30 => CreatePure { name, contract },
    31 => Mix { name },
    32 => Move { name, nodes },
    33 => Recall { name },
    34 => Moved { name, epoch, given_up },
    35 => Damaged { replicas },
    36 => MoveAsPlanned { name, nodes, register },
    37 => CreateWithout { name, contract, sealed, pure, silent },
    40 => Drop { name },
    41 => Dropped { name, epoch },
    42 => Alter { name, contract },
    43 => Cut { name, cut },
    44 => Resharded { name, epoch },
    45 => CopyAnew { name, epoch },
    46 => AlterWithout { name, contract, silent },
    47 => AlterAt { name, before, contract, silent },
    48 => DropWithout { name, lost },
    49 => Renew { epoch, silent },
    50 => Nodes(change),
    60 => Users { users },
    61 => Amend { name, before, user },
    70 => Settings { settings },
    71 => Libraries { libraries, only, replace },
});
