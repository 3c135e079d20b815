//! A consistent view of a table on disk that goes on changing: a place in its order, and before-images of what changed
//! past it, as for a table in memory (`frozen`).
//!
//! A read transaction of redb would be such a view, but while it lasts no page is used again: the file would grow by a
//! page and more for each write. Images take one entry for each key that is written, in a file that goes with the view.

use super::entries::Entries;
use super::store::Store;
use super::{EngineError, HASH};
use stdx::{Mutant, Planted};

/// Tells the image of an empty entry from that of none.
const STOOD: u8 = 1;

/// Keys and encoded entries.
type Chunk = Vec<(Vec<u8>, Vec<u8>)>;

/// The view.
pub(super) struct View {
    pub(super) number: u64,
    /// The place to go on from; `None` once it has ended.
    pub(super) next: Option<Vec<u8>>,
    /// What stood in a place when it began, and [`STOOD`]; no bytes if nothing did. Made by the first write.
    pub(super) images: Option<Store>,
    /// The table as it was when it was cleared; from then on writes do not concern the view.
    pub(super) cleared: Option<Store>,
    planted: Planted,
}

impl View {
    pub(super) fn new(number: u64, planted: Planted) -> View {
        View { number, next: Some(Vec::new()), images: None, cleared: None, planted }
    }

    /// Whether a write could change what it has yet to show.
    pub(super) fn is_exposed(&self) -> bool {
        self.next.is_some() && self.cleared.is_none() && !self.planted.is(Mutant::FreezeSeesLater)
    }

    pub(super) fn is_before(&self, place: &[u8]) -> bool {
        self.next.as_deref().is_some_and(|next| next <= place)
    }

    /// A place of `live` is about to be written: keeps what is there, unless the view has an image or is past it.
    pub(super) fn keep(
        &self,
        images: &mut Entries<'_>,
        place: &[u8],
        live: &Entries<'_>,
    ) -> Result<(), EngineError> {
        if self.is_before(place)
            && (!images.contains(place)? || self.planted.is(Mutant::ReplaceImage))
        {
            let image = live.get(place)?.map(|before| [before.value(), &[STOOD]].concat());
            images.put(place, Some(&image.unwrap_or_default()), |_| None)?;
        }
        Ok(())
    }

    /// Reads on for at least `max_bytes`; nothing once it has ended. An image goes before what `live` holds.
    pub(super) fn read(&mut self, live: &Store, max_bytes: usize) -> Result<Chunk, EngineError> {
        let (mut chunk, mut bytes) = (Vec::new(), 0);
        let Some(from) = self.next.take() else { return Ok(chunk) };
        let table = self.cleared.as_ref().unwrap_or(live).entries()?;
        let kept = self.images.as_ref().map(Store::entries).transpose()?;
        let mut entries = table.from(&from, true)?;
        let images = kept.as_ref().map(|kept| kept.from(&from, true));
        let mut images = images.transpose()?.into_iter().flatten();
        let (mut entry, mut image) = (entries.next().transpose()?, images.next().transpose()?);
        loop {
            let now = entry.as_ref().map(|(place, entry)| (place.value(), Some(entry.value())));
            let then = image
                .as_ref()
                .map(|(place, image)| (place.value(), image.value().strip_suffix(&[STOOD])));
            // Of equals, the first.
            let Some((place, shown)) = then.into_iter().chain(now).min_by_key(|it| it.0) else {
                return Ok(chunk);
            };
            if bytes >= max_bytes && !chunk.is_empty() {
                self.next = Some(place.to_vec());
                return Ok(chunk);
            }
            if let Some(shown) = shown {
                bytes += place.len() - HASH + shown.len();
                chunk.push((place[HASH..].to_vec(), shown.to_vec()));
            }
            let [is_entry, is_image] = [now, then].map(|it| it.is_some_and(|it| it.0 == place));
            if is_entry {
                entry = entries.next().transpose()?;
            }
            if is_image {
                image = images.next().transpose()?;
            }
        }
    }
}
