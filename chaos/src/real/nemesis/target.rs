//! Chooses the processes that a fault hits.

use crate::random::Random;
use crate::real::cluster::{Cluster, queen_name};
use crate::real::store::STORE;

/// The processes that a fault hits. While there is no leader, a random queen is targeted instead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::real) enum Target {
    Leader,
    Follower,
    LeaderAndFollower,
    /// The leader and as many followers as can fail without the loss of a quorum.
    Minority,
    /// The smallest majority, including the leader.
    Majority,
    AllQueens,
    Forager,
    ForagerAndLeader,
    AllForagers,
    /// The S3 server.
    Store,
}

impl Target {
    /// Chooses the targeted processes, and returns their names.
    pub(super) fn select(self, cluster: &Cluster, random: &mut Random) -> Vec<String> {
        let mut queens = cluster.queens();
        let mut foragers: Vec<String> = Cluster::forager_names().collect();
        let (first_queen, first_forager) = (random.pick(queens.len()), random.pick(foragers.len()));
        queens.rotate_left(first_queen.unwrap_or(0));
        foragers.rotate_left(first_forager.unwrap_or(0));
        let leader = cluster.leader().map(|status| status.queen);
        queens.sort_by_key(|queen| Some(*queen) != leader);
        let queens: Vec<String> = queens.into_iter().map(queen_name).collect();
        match self {
            Self::Leader => queens[..1].to_vec(),
            Self::Follower => queens[1..2].to_vec(),
            Self::LeaderAndFollower => queens[..2].to_vec(),
            Self::Minority => queens[..queens.len() / 2].to_vec(),
            Self::Majority => queens[..=queens.len() / 2].to_vec(),
            Self::AllQueens => queens,
            Self::Forager => foragers[..1].to_vec(),
            Self::ForagerAndLeader => vec![foragers[0].clone(), queens[0].clone()],
            Self::AllForagers => foragers,
            Self::Store => vec![STORE.to_owned()],
        }
    }
}
