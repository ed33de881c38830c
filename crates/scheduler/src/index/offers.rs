//! Finds the foragers that match a subqueue's pin, requirements and named resources, without visiting the others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{ForagerNo, Labels, Name, SecretNames, StoreMarker};

use super::forager_set::{ForagerSet, leave};
use super::subqueues::SubqueueId;
use crate::collections::of_map;
use crate::state::{Core, FileSupport, ForagerCapacity, ForagerRecord, Requirements};

/// An inverted index of the foragers' properties. It ignores their state and load, and so rarely changes.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Offers {
    foragers: BTreeMap<Property, ForagerSet>,
    entered: BTreeMap<ForagerNo, Offer>,
    /// The cluster's store, on which each forager's file support depends.
    store: Option<StoreMarker>,
    /// The foragers that the current entry may have changed or removed.
    touched: Vec<ForagerNo>,
}

/// The properties of one forager before and after an entry.
pub(super) struct OfferChange {
    pub(super) before: BTreeSet<Property>,
    pub(super) after: BTreeSet<Property>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Property {
    Name(Name),
    Label(Name, String),
    Files(FileSupport),
    Resource(Name),
    Secret(String),
}

#[derive(Debug, PartialEq)]
struct Offer {
    name: Name,
    labels: Option<Arc<Labels>>,
    files: FileSupport,
    secrets: SecretNames,
    capacity: Option<Arc<ForagerCapacity>>,
}

impl Offers {
    /// Notes that a forager was registered or removed, or that its properties may have changed.
    pub(crate) fn touch(&mut self, forager: ForagerNo) {
        self.touched.push(forager);
    }

    /// Indexes the touched foragers. Returns the changes of their properties.
    pub(super) fn refresh(&mut self, core: &Core) -> Vec<OfferChange> {
        if std::mem::replace(&mut self.store, core.files.marker.map(StoreMarker::first)) != self.store {
            self.touched.extend(core.foragers.keys());
        }
        let mut changes = Vec::new();
        while let Some(no) = self.touched.pop() {
            let offer = core.foragers.get(&no).map(|record| Offer::of(record, self.store));
            let [before, after] = [&self.entered.remove(&no), &offer]
                .map(|offer| offer.iter().flat_map(Offer::properties).collect::<BTreeSet<_>>());
            before.difference(&after).for_each(|property| leave(&mut self.foragers, property, no));
            for property in after.difference(&before) {
                self.foragers.entry(property.clone()).or_default().insert(no);
            }
            self.entered.extend(offer.map(|offer| (no, offer)));
            changes.extend((before != after).then_some(OfferChange { before, after }));
        }
        changes
    }

    /// The foragers that match a subqueue, with or without its tool; `None` if it needs only that tool.
    pub(super) fn matching(&self, subqueue: &SubqueueId) -> Option<ForagerSet> {
        let mut sets = Property::needed_by(subqueue).map(|property| self.foragers.get(&property));
        let first = sets.next()?.cloned();
        Some(first.and_then(|first| sets.try_fold(first, |all, set| Some(all.intersect(set?)))).unwrap_or_default())
    }

    /// Memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        of_map(&self.foragers) + of_map(&self.entered) + self.foragers.values().map(ForagerSet::bytes).sum::<usize>()
    }
}

impl Property {
    pub(super) fn needed_by(subqueue: &SubqueueId) -> impl Iterator<Item = Self> {
        let resources = subqueue.size.iter().flat_map(|size| size.names().iter().cloned());
        let Requirements { labels: required, files, secrets: names } = &subqueue.requirements;
        (subqueue.pin.iter().cloned().map(Self::Name))
            .chain(labels(required.as_deref()))
            .chain(secrets(names))
            .chain(resources.map(Self::Resource))
            .chain((*files != FileSupport::None).then_some(Self::Files(*files)))
    }
}

impl Offer {
    fn of(record: &ForagerRecord, store: Option<StoreMarker>) -> Self {
        let (labels, capacity) = (record.labels.clone(), record.capacity.clone());
        Self {
            name: record.name.clone(),
            labels,
            files: record.file_support(store),
            secrets: record.secrets.clone(),
            capacity,
        }
    }

    fn properties(&self) -> impl Iterator<Item = Property> {
        let files = [FileSupport::Bundle, FileSupport::Store].into_iter().filter(|needed| *needed <= self.files);
        let resources = self.capacity.iter().flat_map(|capacity| capacity.resources.named.keys().cloned());
        (labels(self.labels.as_deref()).chain(files.map(Property::Files)))
            .chain(resources.map(Property::Resource))
            .chain(secrets(&self.secrets))
            .chain([Property::Name(self.name.clone())])
    }
}

fn labels(labels: Option<&Labels>) -> impl Iterator<Item = Property> {
    labels.into_iter().flatten().map(|(name, value)| Property::Label(name.clone(), value.clone()))
}

fn secrets(names: &SecretNames) -> impl Iterator<Item = Property> {
    names.as_slice().iter().cloned().map(Property::Secret)
}
