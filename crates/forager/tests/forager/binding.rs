//! Tests that a forager stays with the first cluster that it joins, and refuses all others.

use antfarm_model::Epoch;
use antfarm_protocol::headers::{CLUSTER_NAME, CLUSTER_UID};

use crate::queen::{Fixture, Queen, start};

#[tokio::test]
async fn after_following_a_leader_a_forager_refuses_other_clusters_even_after_a_restart() {
    for header in [CLUSTER_NAME, CLUSTER_UID] {
        let (fixture, mut own, mut foreign) = (Fixture::new(), Queen::new(1).await, Queen::new(2).await);
        (own.headers, foreign.headers) = (vec![(header, "a")], vec![(header, "b")]);
        let forager = start(fixture.config(&[&own, &foreign])).await;
        let mut early = foreign.greeted().await;
        let (mut session, _) = own.lead(3).await;
        early.wait_closed().await;
        forager.stop();
        session.wait_closed().await;
        forager.wait().await.expect("it was asked to stop");

        let (mut own, mut foreign) = (Queen::new(1).await, Queen::new(2).await);
        (own.headers, foreign.headers) = (vec![(header, "a")], vec![(header, "b")]);
        let forager = start(fixture.config(&[&own, &foreign])).await;
        foreign.session().await.wait_closed().await;
        assert_eq!(own.lead(4).await.1.epoch_seen, Epoch(4));
        // Otherwise it would keep dialing ports that the next round's queens can get.
        forager.stop();
        forager.wait().await.expect("it was asked to stop");
    }
}
