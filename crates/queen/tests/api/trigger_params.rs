//! A trigger's parameters are refused where the run could not use them.

use antfarm_api::ProblemType;
use antfarm_model::FeatureLevel;

use crate::cluster::{Cluster, refused};

#[tokio::test(start_paused = true)]
async fn below_feature_level_4_only_a_trigger_with_parameters_is_refused() {
    let cluster = Cluster::with_levels(&[FeatureLevel::V3], &[]).await;
    let (client, schedule) = (cluster.client(), "{every: 1d, graph: {params: {p: a}, nodes: {a: {tool: noop}}}}");
    client.put_schedule("s", schedule, "application/yaml", None).await.expect("it is valid");
    let triggered = client.trigger_schedule_with("s", 1, [("p".to_owned(), "b".to_owned())].into()).await;
    let problem = refused(triggered).expect_err("the level is 3");
    assert_eq!(problem.problem_type(), ProblemType::FeatureLevelTooLow);
    assert!(problem.detail.contains("parameters in a trigger") && problem.detail.contains("level 4"), "{problem:?}");
    assert!(client.trigger_schedule("s", 1).await.expect("it has no parameters").new);
}
