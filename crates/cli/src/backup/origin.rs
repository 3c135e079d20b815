//! Which cluster a backup is of. Its name does not say: one that is lost is founded anew under the same, and the
//! nightly run may come before the restore.

use super::manifest::Manifest;
use crate::Failure;
use crate::client::Client;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

/// The answer to `ATOLL BACKUP ORIGIN`: random numbers, none of which ever changes in one cluster. Empty if not known.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Origin(pub(super) BTreeMap<String, String>);

impl Origin {
    /// Older releases do not say.
    pub(super) fn of(client: &mut Client) -> Result<Origin, Failure> {
        let said = match client.fields(&[b"ATOLL", b"BACKUP", b"ORIGIN"]) {
            Err(why) if why.contains("usage:") => return Ok(Origin::default()),
            said => said?,
        };
        let marks = said.names("").into_iter().map(|name| Ok((name.clone(), said.text(&name)?)));
        marks.collect::<Result<_, _>>().map(Origin)
    }

    pub(super) fn is_unknown(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether it is not what the `earlier` one has become. All nodes may have been replaced, which gives it an id.
    pub(super) fn differs_from(&self, earlier: &Origin) -> bool {
        let agree = self.0.iter().filter_map(|(name, it)| Some(earlier.0.get(name)? == it)).max();
        let was_replaced = self.0.contains_key("id") && !earlier.0.contains_key("id");
        !agree.unwrap_or(self.is_unknown() || earlier.is_unknown() || was_replaced)
    }

    /// Whether it is known to be the `earlier` one.
    pub(super) fn is_surely(&self, earlier: &Origin) -> bool {
        self.0.iter().any(|(name, it)| earlier.0.get(name) == Some(it))
    }

    /// Fails if what is `held` in `dir` is of another cluster.
    pub(super) fn may_add_to(&self, dir: &Path, held: &Manifest) -> Result<(), Failure> {
        if !self.differs_from(&held.origin) {
            return Ok(());
        }
        Err(format!(
            "{}: of cluster {}, and this is another, or was founded anew: take another folder",
            dir.display(),
            held.cluster
        ))
    }
}
