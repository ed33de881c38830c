//! Partition tests on simulated hosts that are set up exactly as `docs/deploy.md` describes.

mod addresses;
mod drills;
mod fixtures;
mod follower_cut_off;
mod forager_cut_off;
mod forager_cut_off_from_leader;
mod guide;
mod guide_followed;
mod half_broken;
mod leader_cut_off;
mod leader_one_way;
mod leader_reset;
mod repairs;
mod site;
