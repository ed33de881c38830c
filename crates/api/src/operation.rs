//! The route table, from which the queen's router, the client's requests and the OpenAPI document are built.

use http::Method;

macro_rules! operations {
    ($(#[doc = $summary:literal] $name:ident: $method:ident $path:literal,)+) => {
        /// An API route: one HTTP method on one path.
        ///
        /// Later versions add variants. The enum is exhaustive, so a new variant does not compile without a handler and
        /// a schema.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Operation {
            $(#[doc = $summary] $name,)+
        }

        impl Operation {
            /// Every operation.
            pub const ALL: &[Self] = &[$(Self::$name),+];

            /// The HTTP method.
            pub const fn method(self) -> Method {
                match self { $(Self::$name => Method::$method,)+ }
            }

            /// The path, with parameters in braces.
            pub const fn path(self) -> &'static str {
                match self { $(Self::$name => $path,)+ }
            }

            /// What the operation does, in one sentence.
            pub const fn summary(self) -> &'static str {
                match self { $(Self::$name => $summary.trim_ascii(),)+ }
            }
        }
    };
}

// New operations go last, so that released ones keep their discriminants.
operations! {
    /// Returns the dashboard.
    FrontPage: GET "/",
    /// Returns the OpenAPI document.
    OpenApi: GET "/openapi.json",
    /// Returns the JSON Schema of graph documents.
    GraphSchema: GET "/graph.schema.json",
    /// Succeeds while the process runs.
    Health: GET "/healthz",
    /// Succeeds if the queen knows a leader, has caught up, and commits are not stalled.
    Readiness: GET "/readyz",
    /// Returns metrics in the Prometheus text format.
    Metrics: GET "/metrics",
    /// Streams server-sent events in log order.
    Events: GET "/v1/events",
    /// Opens a forager's WebSocket, with subprotocol `antfarm.v1.json` or `antfarm.v1.bin`.
    ForagerSession: GET "/v1/forager",
    /// Returns the cluster status as this queen sees it.
    ShowCluster: GET "/v1/cluster",
    /// Returns the leader, members, alarms and queues that this queen knows; cheap enough to poll.
    ShowOverview: GET "/v1/cluster/overview",
    /// Returns recent leaders, drills and throughput.
    ShowHistory: GET "/v1/cluster/history",
    /// Adds a learner or promotes one to voter.
    PutMember: POST "/v1/cluster/members",
    /// Removes a member permanently.
    RemoveMember: DELETE "/v1/cluster/members/{id}",
    /// Changes a member's addresses.
    MoveMember: PUT "/v1/cluster/members/{id}",
    /// Streams a consistent backup of the replicated state.
    Backup: GET "/v1/cluster/backup",
    /// Transfers leadership.
    TransferLeadership: POST "/v1/cluster/transfer",
    /// Raises the feature level once every member supports it.
    UpgradeCluster: POST "/v1/cluster/upgrade",
    /// Lists graphs by submission time.
    ListGraphs: GET "/v1/graphs",
    /// Submits a graph; resubmitting the same graph changes nothing.
    SubmitGraph: POST "/v1/graphs",
    /// Returns a graph, optionally waiting for it to finish.
    ShowGraph: GET "/v1/graphs/{id}",
    /// Removes a finished graph; its id stays reserved for the deduplication window.
    DeleteGraph: DELETE "/v1/graphs/{id}",
    /// Cancels a graph, with or without its clean-up.
    CancelGraph: POST "/v1/graphs/{id}/cancel",
    /// Stops assigning a graph's nodes.
    PauseGraph: POST "/v1/graphs/{id}/pause",
    /// Resumes a paused graph.
    ResumeGraph: POST "/v1/graphs/{id}/resume",
    /// Runs a finished graph again, keeping the results of the nodes that succeeded.
    RetryGraph: POST "/v1/graphs/{id}/retry",
    /// Returns a graph's nodes and edges.
    ShowStructure: GET "/v1/graphs/{id}/structure",
    /// Returns the states of a graph's nodes.
    ShowProgress: GET "/v1/graphs/{id}/progress",
    /// Returns a graph's attempts by forager and time.
    ShowTimeline: GET "/v1/graphs/{id}/timeline",
    /// Lists a graph's results in node order.
    ListResults: GET "/v1/graphs/{id}/results",
    /// Lists nodes, or single instances if `state` is given.
    ListNodes: GET "/v1/graphs/{id}/nodes",
    /// Returns a node, or an instance such as `fan[3]`.
    ShowNode: GET "/v1/graphs/{id}/nodes/{node}",
    /// Returns a node's result, or a list of results for an array node; 409 if there is no result.
    ShowResult: GET "/v1/graphs/{id}/nodes/{node}/result",
    /// Explains the state of an instance.
    ExplainNode: GET "/v1/graphs/{id}/nodes/{node}/explain",
    /// Lists the attempts of an instance.
    ListAttempts: GET "/v1/graphs/{id}/nodes/{node}/attempts",
    /// Returns an attempt's log as text.
    ShowLog: GET "/v1/graphs/{id}/nodes/{node}/attempts/{fence}/log",
    /// Returns up to 64 KiB of an attempt's log from an offset, so that a client can follow the log.
    ReadLog: GET "/v1/graphs/{id}/nodes/{node}/attempts/{fence}/log/chunk",
    /// Resolves an instance in `needs_decision`, or lets a failed one succeed.
    DecideNode: POST "/v1/graphs/{id}/nodes/{node}/decide",
    /// Lists schedules by id.
    ListSchedules: GET "/v1/schedules",
    /// Returns a schedule with its graph, next times and recent runs.
    ShowSchedule: GET "/v1/schedules/{id}",
    /// Creates or replaces a schedule.
    PutSchedule: PUT "/v1/schedules/{id}",
    /// Deletes a schedule; its graphs remain.
    DeleteSchedule: DELETE "/v1/schedules/{id}",
    /// Stops scheduled runs and skips queued ones.
    PauseSchedule: POST "/v1/schedules/{id}/pause",
    /// Resumes a paused schedule from its next scheduled time.
    ResumeSchedule: POST "/v1/schedules/{id}/resume",
    /// Runs a schedule's graph now.
    TriggerSchedule: POST "/v1/schedules/{id}/trigger",
    /// Queues a run for each past scheduled time in a range that has no graph yet.
    BackfillSchedule: POST "/v1/schedules/{id}/backfill",
    /// Lists foragers in registration order.
    ListForagers: GET "/v1/foragers",
    /// Returns a forager with its open attempts.
    ShowForager: GET "/v1/foragers/{name}",
    /// Removes a lost forager.
    RemoveForager: DELETE "/v1/foragers/{name}",
    /// Stops assigning work to a forager.
    DrainForager: POST "/v1/foragers/{name}/drain",
    /// Ends a drain or quarantine.
    UndrainForager: POST "/v1/foragers/{name}/undrain",
    /// Permanently revokes a forager name.
    RevokeForager: POST "/v1/foragers/{name}/revoke",
    /// Lists all revoked forager names.
    ListRevokedForagers: GET "/v1/revoked-foragers",
    /// Lists tools by name.
    ListTools: GET "/v1/tools",
    /// Returns a tool's manifest.
    ShowTool: GET "/v1/tools/{name}",
    /// Sets a tool's manifest for graphs submitted later.
    PutTool: PUT "/v1/tools/{name}",
    /// Deletes a manifest that no stored graph uses.
    DeleteTool: DELETE "/v1/tools/{name}",
    /// Returns the token that the request presents.
    ShowOwnToken: GET "/v1/token",
    /// Lists all tokens by name, without secrets or hashes.
    ListTokens: GET "/v1/tokens",
    /// Creates a token from the hash of its secret.
    CreateToken: PUT "/v1/tokens/{name}",
    /// Revokes a token.
    RevokeToken: DELETE "/v1/tokens/{name}",
    /// Returns this queen's readiness for a drill, its latest fault, and the latest drill.
    ShowDrill: GET "/v1/drill",
    /// Starts or renews a drill.
    PutDrill: PUT "/v1/drills/{id}",
    /// Ends a drill, after which the leader removes the drill's canary graphs, foragers and tools.
    EndDrill: POST "/v1/drills/{id}/end",
    /// Injects an expiring fault into this queen; needs `drills.enabled`.
    InjectFault: POST "/v1/drills/{id}/fault",
    /// Ends this queen's injected fault before it expires.
    HealFault: DELETE "/v1/drills/{id}/fault",
    /// Returns the current log position, from which a client builds a new `Idempotency-Key`.
    ShowPosition: GET "/v1/cluster/position",
    /// Returns the attempts that ran between the backup and the latest restore, and the undecided instances.
    ShowRestore: GET "/v1/cluster/restore",
    /// Stores a tar or tar.gz archive as a bundle, which expires 10 minutes later unless a graph or schedule uses it.
    PutBundle: POST "/v1/bundles",
    /// Keeps a stored bundle for at least 10 more minutes, so that a client can skip its upload.
    KeepBundle: POST "/v1/bundles/{digest}/keep",
    /// Streams a bundle as a tar archive.
    ReadBundle: GET "/v1/bundles/{digest}",
    /// Lists the outputs of an instance, or of all instances of an array node.
    ListFiles: GET "/v1/graphs/{id}/nodes/{node}/files",
    /// Streams one output file; the response breaks off if the file fails its check.
    ReadFile: GET "/v1/graphs/{id}/nodes/{node}/files/content",
    /// Streams all outputs as a tar archive; the response breaks off if a file fails its check.
    ReadFiles: GET "/v1/graphs/{id}/nodes/{node}/files/archive",
    /// Returns the status of the object store on the leader and the foragers.
    ShowStore: GET "/v1/store",
    /// Makes the leader's store the cluster's, after the store was replaced on purpose.
    AdoptStore: POST "/v1/store/adopt",
    /// Counts the objects of other clusters in the store that a prune would delete.
    PreviewPrune: GET "/v1/store/inherited",
    /// Deletes another cluster's objects, except those of graphs that this cluster still has.
    PruneStore: POST "/v1/store/inherited/{id}/prune",
    /// Lists the verified automatic backups.
    ListBackups: GET "/v1/cluster/backups",
    /// Streams the automatic backup with this index, compressed with gzip.
    ReadBackup: GET "/v1/cluster/backups/{id}",
    /// Returns the results of recent drills, and when each drill last passed.
    ListDrills: GET "/v1/drills",
    /// Returns this queen's configuration and recent events, even without a quorum.
    ShowDiagnostics: GET "/v1/cluster/diagnostics",
    /// Lists archived graphs, most recently archived first; the routes that read a graph also find them.
    ListArchivedGraphs: GET "/v1/archive/graphs",
    /// Lists the archived changes that were made with tokens, newest first.
    ListTokenChanges: GET "/v1/archive/changes",
    /// Returns the state and duration of a graph's first 200 nodes.
    ShowDurations: GET "/v1/graphs/{id}/durations",
    /// Opens a WebSocket that carries a forager's connection to the member `id`, or to this queen if there is none.
    ForagerTunnel: GET "/v1/forager/tunnel/{id}",
    /// Approves a node with `approval`; an early answer is kept.
    ApproveNode: POST "/v1/graphs/{id}/nodes/{node}/approve",
    /// Rejects a node with `approval`, which then fails.
    RejectNode: POST "/v1/graphs/{id}/nodes/{node}/reject",
    /// Lists the instances that wait for an approval or a decision.
    ListPending: GET "/v1/pending",
    /// Submits several small graphs, all or none.
    SubmitBatch: POST "/v1/batches",
    /// Returns which queen reaches which, what makes any unfit to lead, and why the leader last changed.
    ShowClusterHealth: GET "/v1/cluster/health",
    /// Verifies this queen's log and snapshot now, and rewrites a damaged snapshot.
    Scrub: POST "/v1/cluster/scrub",
    /// Lets a cluster take work although it seems to have started empty by accident. The other queens follow within a second.
    AcceptCluster: POST "/v1/cluster/accept",
    /// Plans the next run of a finished graph and starts it; a body is the graph's new document.
    StartRun: POST "/v1/graphs/{id}/runs",
    /// Continues a past run with the schedule's current definition, or lists the runs in a range.
    RerunSchedule: POST "/v1/schedules/{id}/rerun",
    /// Says what the cluster would lose by adopting the leader's store.
    PreviewAdoption: GET "/v1/store/adopt",
    /// Counts the objects of removed graphs that stay in the store only for automatic backups.
    PreviewRelease: GET "/v1/store/held",
    /// Deletes the objects of removed graphs although automatic backups need them; it writes nothing to the store.
    ReleaseFiles: POST "/v1/store/held/release",
    /// Looks in the store for outputs that the automatic backup with this index refers to; it changes nothing.
    CheckBackupFiles: POST "/v1/cluster/backups/{id}/check",
    /// Returns the number and size of the datasets, and the size limit of one.
    ShowDatasets: GET "/v1/datasets",
    /// Begins, continues or keeps the dataset with this listing, and returns the blocks that the store lacks.
    PutDataset: POST "/v1/datasets",
    /// Stores one block of a dataset, if it matches the listing.
    PutDatasetBlock: PUT "/v1/datasets/{digest}/blocks/{number}",
    /// Returns the text that a graph's current revision was submitted as.
    ShowDocument: GET "/v1/graphs/{id}/document",
    /// Makes the leader send a test message to each receiver of notifications.
    TestNotifications: POST "/v1/notifications/test",
}
