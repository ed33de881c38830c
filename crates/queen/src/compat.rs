//! Older `Queen` start functions, kept for compatibility with earlier releases.

use std::sync::Arc;

use antfarm_env::{Env, Net};
use antfarm_model::FeatureLevel;
use antfarm_replication::AsyncRuntime;
use antfarm_storage::{Disk, LogEngine};

use crate::{Queen, QueenConfig, QueenHandle, QueenOptions, StartError};

impl Queen {
    /// Like [`Queen::start_with_options`], with the default options and the latest feature level.
    pub async fn start<R: AsyncRuntime>(
        env: Env,
        consensus: Env,
        engine: Arc<dyn LogEngine>,
        disk: Arc<dyn Disk>,
        net: Net,
        config: QueenConfig,
    ) -> Result<QueenHandle, StartError> {
        Self::start_with_max_level::<R>(env, consensus, engine, disk, net, config, FeatureLevel::LATEST).await
    }

    /// Like [`Queen::start_with_options`], with the default options.
    pub async fn start_with_max_level<R: AsyncRuntime>(
        env: Env,
        consensus: Env,
        engine: Arc<dyn LogEngine>,
        disk: Arc<dyn Disk>,
        net: Net,
        config: QueenConfig,
        max_level: FeatureLevel,
    ) -> Result<QueenHandle, StartError> {
        Self::start_with_options::<R>(env, consensus, engine, disk, net, (config, QueenOptions::default()), max_level)
            .await
    }
}
