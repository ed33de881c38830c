//! Queries about datasets.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{ContentDigest, DatasetInput, GraphNo, NodeNo, Outputs};

use super::State;
use crate::levels::Rule;
use crate::state::{Dataset, PlacedInput, Shape};

impl State {
    /// The dataset with this digest, complete or not.
    #[doc(hidden)]
    pub fn dataset(&self, digest: &ContentDigest) -> Option<&Dataset> {
        self.core.files.datasets.get(digest)
    }

    /// Whether a dataset's objects are stored under this number.
    #[doc(hidden)]
    pub fn is_dataset(&self, number: GraphNo) -> bool {
        self.index.datasets.contains(&number)
    }

    /// The number of datasets, and their total size in bytes. O(datasets).
    #[doc(hidden)]
    pub fn dataset_totals(&self) -> (usize, u64) {
        let all = &self.core.files.datasets;
        (all.len(), all.iter().map(|(_, record)| record.bytes).fold(0, u64::saturating_add))
    }

    /// The objects of each dataset that is complete.
    #[doc(hidden)]
    pub fn complete_datasets(&self) -> impl Iterator<Item = Outputs> {
        self.core.files.datasets.iter().filter_map(|(digest, record)| record.outputs(*digest))
    }

    /// The datasets that a bundle lists, in order.
    #[doc(hidden)]
    pub fn datasets_of(&self, bundle: Option<ContentDigest>) -> &[ContentDigest] {
        self.core.files.datasets_of(bundle)
    }

    /// The number and size of the files in a bundle's datasets, if it has any. O(datasets).
    #[doc(hidden)]
    pub fn dataset_totals_of(&self, bundle: Option<ContentDigest>) -> Option<(u64, u64)> {
        let records = self.datasets_of(bundle).iter().filter_map(|digest| self.dataset(digest));
        records.map(|it| (u64::from(it.files), it.bytes)).reduce(|a, b| (a.0 + b.0, a.1.saturating_add(b.1)))
    }

    /// The source for a name in a worker's arguments. Unless the graph's bundle lists its dataset, it is only a string.
    #[doc(hidden)]
    pub fn named_dataset(&self, shape: &Shape, name: &str) -> Option<PlacedInput> {
        Some(self.dataset_input(shape, DatasetInput::named(name)?)).filter(|source| source.outputs.is_some())
    }

    /// The source of an input. It has no outputs unless the graph's bundle lists the dataset.
    #[doc(hidden)]
    pub fn dataset_input(&self, shape: &Shape, input: DatasetInput) -> PlacedInput {
        let DatasetInput { dataset, path, place } = input;
        let is_listed = self.datasets_of(shape.bundle()).binary_search(&dataset).is_ok();
        let outputs = self.dataset(&dataset).filter(|_| is_listed).and_then(|it| it.outputs(dataset));
        PlacedInput { producer: format!("{}{dataset}", DatasetInput::PREFIX), outputs, path, place }
    }

    /// The first submitted node that takes a dataset which the graph's bundle does not list.
    pub(crate) fn node_with_unlisted_dataset(&self, shape: &Shape) -> Option<NodeNo> {
        let listed = self.datasets_of(shape.bundle());
        shape.dataset_inputs().find(|(_, input)| listed.binary_search(&input.dataset).is_err()).map(|(node, _)| node)
    }

    pub(crate) fn check_datasets(&self) {
        let (core, files) = (&self.core, &self.core.files);
        assert!(self.follows(Rule::Datasets) || files.datasets.len() == 0, "datasets need level 4");
        let mut users = BTreeMap::<ContentDigest, usize>::new();
        for digest in files.bundles.iter().flat_map(|(_, bundle)| bundle.datasets.iter()) {
            let is_complete = self.dataset(digest).is_some_and(|record| record.stored_in.is_some());
            assert!(is_complete, "dataset {digest}: a bundle lists it, but it is not complete");
            *users.entry(*digest).or_default() += 1;
        }
        let mut numbers = BTreeSet::new();
        for (digest, Dataset { number, kept_until, users: counted, .. }) in files.datasets.iter() {
            assert_eq!(*counted, users.get(digest).copied().unwrap_or(0), "dataset {digest}: its users are counted");
            assert!(*counted > 0 || *kept_until > core.elapsed, "dataset {digest}: unused and expired");
            let is_own = *number < core.next_graph && self.graph(*number).is_none() && numbers.insert(*number);
            assert!(is_own, "dataset {digest}: its number is its own");
        }
    }
}
