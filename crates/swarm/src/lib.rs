//! Clusters of whole nodes in the simulator: one seed draws configuration, faults and clients; checks that
//! know nothing of the implementation judge what happened (architecture.md section 6; docs/proof.md).
//!
//! | file | what |
//! | --- | --- |
//! | `options`, `setup` | [`Options`], and what is drawn from the seed; `mix`: of faults |
//! | `contracts` | what `default` promises there |
//! | `pace` | [`Pace`]: what is not drawn, to measure speed by |
//! | `boot` | nodes, made as the server makes them |
//! | `upkeep` | what else the server does: roll calls, stops in good order |
//! | `plan` | [`Plan`]: a run as data, drawn from a seed |
//! | `schedule` | faults whose times belong together |
//! | `sleep` | nodes that sleep through an election, and wake to reads |
//! | `ambush` | faults that wait for a node to take a rare step |
//! | `starve` | nodes that cannot keep up, at a small scale |
//! | `rot` | bits that flip in logs, and what must follow |
//! | `salvage` | what is got out of such logs without their nodes |
//! | `misreads` | logs are scrubbed, and what is read wrong is vacated |
//! | `workload` | what clients ask; `elements`: of hashes, sets, sorted sets and lists; `bulk`: in quantity |
//! | `queues` | workers that wait for elements, and their checker |
//! | `bystanders` | beside them: all other commands, and clients that keep what they have read |
//! | `moves` | what an operator asks: keyspaces that move to other nodes |
//! | `joins` | the same: nodes that join and leave |
//! | `cuts`, `scans` | the same: partitions that are split and joined; a SCAN beside it, and what it must meet |
//! | `backups` | the same: backups and a restore, and what they must hold |
//! | `orders` | the same: orders that come late, and which of them may take effect |
//! | `cramped` | zones, a ceiling of memory, nodes that are replaced |
//! | `crossed` | all those hardships beside each other |
//! | `meaning` | what that means to the model |
//! | `describe` | messages between nodes in plain words |
//! | `client` | a Redis client: RESP bytes out and in, and what each reply means |
//! | `run` | [`run_seed`], [`run_plan`]: the cluster, its clients, its faults |
//! | `ask` | what clients do |
//! | `engines` | the engines of tables on disk, with answers that are late |
//! | `hear` | replies, and what nodes tell their operator |
//! | `peace` | afterwards: progress, and agreement of all replicas |
//! | `watch`, `shadow` | the onlooker: election safety, equal replicas, durable on a majority before applied |
//! | `model`, `judge` | the specification of Redis strings with expiry; the verdict on a history |
//! | `appends` | the same verdict without a search, where a value names its own order |
//! | `haste` | short deadlines; until when a write of unknown outcome may take effect |
//! | `additions`, `sums` | the same for sums, in which every part that was seen has its place |
//! | `shrink` | [`shrink()`]: the fewest faults, requests and nodes that still fail |
//! | `detectors` | the failure detectors of `gossip`, side by side |
//! | `quorums` | clusters with a keyspace that nobody leads, under the same faults |
//! | `explore` | every schedule of a few bare cores: what the group must keep |
//! | `story` | [`story()`]: what happened, in order, in words |
//! | `report` | [`Report`], [`Verdict`], [`Counters`] |
//!
//! Invariants: the same seed and options give the same [`Report`], digest included; a check never asks which
//! bug is planted; an operation whose outcome is unknown is never counted as done or as not done.
#![forbid(unsafe_code)]

mod additions;
mod ambush;
mod appends;
mod ask;
mod backups;
mod boot;
mod bulk;
mod bystanders;
mod client;
mod contracts;
mod cramped;
mod crossed;
mod cuts;
mod describe;
pub mod detectors;
mod dying;
mod elements;
mod engines;
pub mod explore;
mod haste;
mod hear;
mod joins;
mod judge;
mod meaning;
mod misreads;
mod mix;
pub mod model;
mod moves;
mod options;
mod orders;
mod pace;
mod peace;
mod plan;
mod queues;
pub mod quorums;
mod report;
mod rot;
mod run;
mod salvage;
mod scans;
mod schedule;
mod setup;
mod shadow;
mod shrink;
mod sleep;
mod starve;
mod story;
mod sums;
mod upkeep;
mod watch;
mod workload;

pub use contracts::{leased, on_disk, parted};
pub use joins::members;
pub use meaning::understand;
pub use options::Options;
pub use pace::Pace;
pub use plan::{Plan, Request};
pub use report::{Counters, REQUIRED, Report, Verdict};
pub use run::{run_plan, run_plan_telling, run_seed, running};
pub use setup::{Profile, Setup, Workload};
pub use shrink::{Shrunk, shrink};
pub use story::story;
