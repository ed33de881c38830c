//! Code and files reach foragers that share no file system, through the queens and a real S3 server.

mod backup_files;
mod backups;
mod bundles;
mod cache;
mod cancel;
mod commands;
mod datasets;
mod gateway;
mod history;
mod isolation;
mod kept;
mod logs;
mod lost_forager;
mod machine;
mod map_reduce;
mod moved_store;
mod read_only;
mod request_metrics;
mod restore;
mod revisions;
mod s3_server;
mod site;
mod small_disks;
mod store_mismatch;
mod stored_logs;
mod two_builds;
