//! Which resources a ready instance is short of.

use std::fmt;

use antfarm_model::{Name, Resources};

use super::{Obstacle, Reason, View};
use crate::state::Forager;

/// A request that does not fit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shortage {
    /// The request.
    pub request: Resources,
    /// The forager that comes closest, with what it has; `None` if no forager has reported a capacity.
    pub closest: Option<(Name, Resources)>,
}

impl Shortage {
    /// Picks the forager that covers most of the request, judged by its scarcest resource.
    pub fn among<'a>(request: Resources, foragers: impl Iterator<Item = (&'a Name, Resources)>) -> Self {
        let lacking = |has: &Resources| {
            let missing = request.minus(has);
            let share = |(resource, amount)| u128::from(amount) * 1_000_000 / u128::from(request.amount(&resource));
            (missing.amounts().map(share).max(), missing.amounts().count())
        };
        let closest = foragers.min_by_key(|(_, has)| lacking(has)).map(|(name, has)| (name.clone(), has));
        Self { request, closest }
    }
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some((forager, has)) = &self.closest else {
            return write!(f, "it requests {}, and no forager for it has reported its resources", self.request);
        };
        let short: Resources = self.request.minus(has).amounts().map(|(it, _)| (it.clone(), has.amount(&it))).collect();
        write!(f, "it requests {}, and the best match, {forager}, has only {short}", self.request)
    }
}

impl View<'_> {
    /// The reason, if none of the foragers could hold the request even when idle. Otherwise keeps those that could.
    pub(super) fn too_large(&self, foragers: &mut Vec<&Forager>) -> Option<Reason> {
        let request = self.state.request_of(self.id)?;
        let small: Vec<_> = foragers.extract_if(.., |forager| !self.state.could_hold(forager.no, &request)).collect();
        let capacities =
            small.iter().filter_map(|it| Some((&it.name, self.state.forager_capacity(it.no)?.resources.clone())));
        foragers.is_empty().then(|| Reason::NoForagerWithResources(Box::new(Shortage::among(request, capacities))))
    }

    pub(super) fn fits_on(&self, forager: &Forager) -> bool {
        self.state.request_of(self.id).is_none_or(|request| request.fits(&self.state.spare_for(forager.no, self.id)))
    }

    /// The reason, if the request fits on none of the foragers that are only full.
    pub(super) fn lacks_resources(&self, obstacles: &[(&Forager, Option<Obstacle>)]) -> Option<Reason> {
        let full =
            obstacles.iter().filter(|(_, obstacle)| *obstacle == Some(Obstacle::Full)).map(|(forager, _)| *forager);
        let request = self.state.request_of(self.id).filter(|_| !full.clone().any(|forager| self.fits_on(forager)))?;
        let reserved = |forager: &Forager| Some(self.state.index.allocations.reserved.get(&forager.no)?.instance);
        let own = full.clone().find(|forager| reserved(forager) == Some(self.id));
        let considered = full.filter(|forager| own.is_none_or(|own| own.no == forager.no));
        let shortage = Shortage::among(request, considered.map(|it| (&it.name, self.state.spare_for(it.no, self.id))));
        let closest = self.state.forager_named(shortage.closest.as_ref()?.0.as_str())?;
        let reserved_for = self.state.reserved_for(closest.no);
        Some(Reason::NoFreeResources { shortage: Box::new(shortage), reserved_for })
    }
}

/// What would let the instance at `path` start.
pub(super) fn change(reserved_for: Option<&str>, path: &str) -> String {
    match reserved_for {
        Some(own) if own == path => "attempts there end; the forager is reserved for it".to_owned(),
        Some(other) => format!("attempts end; that forager keeps resources free for {other}"),
        None => "attempts end; nodes before it in the order go first, and later ones overtake it for a bounded time"
            .to_owned(),
    }
}
