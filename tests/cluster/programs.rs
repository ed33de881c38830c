//! Programs as tools: their arguments, results, logs and secrets.

mod containment;
mod fan_in;
mod logs;
mod ordinary_hosts;
mod ordinary_programs;
mod program;
mod secrets;
mod workers;
