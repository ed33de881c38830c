//! The options of `antfarm dev` that choose scheduling policies and label foragers.

use antfarm_cli_support::local_cluster::layout::Scheduling;
use antfarm_forager::INSTALL_LABEL;
use antfarm_model::{Labels, MAX_LABEL_BYTES, MAX_LABELS, Name, Order, Placement, labels_fit};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};

use crate::exit::Stop;
use crate::input::graph_file::Submission;

#[derive(Debug, Args)]
pub(super) struct SchedulingArgs {
    /// Which ready node gets the next slot; fair shares slots between graphs
    #[arg(long, default_value = "deadline", value_parser = one_of([("deadline", Order::Deadline), ("fair", Order::Fair)]))]
    order: Order,
    /// Which forager gets it
    #[arg(long, default_value = "registry_order", value_parser = one_of(PLACEMENTS))]
    placement: Placement,
    /// Give forager N a label, or all foragers without N; can be repeated
    #[arg(long, value_name = "[N:]KEY=VALUE", value_parser = Label::parse)]
    label: Vec<Label>,
}

const PLACEMENTS: [(&str, Placement); 3] = [
    ("registry_order", Placement::RegistryOrder),
    ("least_loaded", Placement::LeastLoaded),
    ("spread", Placement::Spread),
];

#[derive(Debug, Clone)]
struct Label {
    forager: Option<usize>,
    name: Name,
    value: String,
}

impl SchedulingArgs {
    /// The scheduling settings and labels for a cluster of `foragers` foragers. A label for one forager overrides a
    /// label for all foragers.
    pub(super) fn scheduling(&self, foragers: u16) -> anyhow::Result<Scheduling> {
        let mut labels = vec![Labels::new(); foragers.into()];
        let (for_all, for_one): (Vec<_>, Vec<_>) = self.label.iter().partition(|label| label.forager.is_none());
        for Label { forager, name, value } in for_all.into_iter().chain(for_one) {
            let chosen = match *forager {
                None => &mut labels[..],
                Some(number) if (1..=labels.len()).contains(&number) => &mut labels[number - 1..number],
                Some(number) => {
                    return Err(Stop::usage(format!(
                        "--label: there is no forager {number}; --foragers is {foragers}"
                    )));
                }
            };
            for labels in chosen {
                labels.insert(name.clone(), value.clone());
            }
        }
        if !labels.iter().all(labels_fit) {
            return Err(Stop::usage(format!(
                "--label: a forager has at most {MAX_LABELS} labels, with values of at most {MAX_LABEL_BYTES} bytes"
            )));
        }
        Ok(Scheduling { order: self.order, placement: self.placement, labels })
    }
}

impl Label {
    fn parse(text: &str) -> Result<Self, String> {
        const EXPECTED: &str = "write it as KEY=VALUE or N:KEY=VALUE, such as 2:gpu=a100";
        let (key, value) = text.split_once('=').ok_or(EXPECTED)?;
        let (forager, name) = match key.split_once(':') {
            Some((number, name)) => (Some(number.trim_start_matches("forager-").parse().or(Err(EXPECTED))?), name),
            None => (None, key),
        };
        Ok(Self { forager, name: Name::new(name).map_err(|why| why.to_string())?, value: value.to_owned() })
    }
}

/// Refuses a graph with a node that would wait forever because no forager has its labels.
pub(super) fn check_requires(Scheduling { labels, .. }: &Scheduling, submission: &Submission) -> anyhow::Result<()> {
    for (node, requires) in submission.graph.nodes.iter().filter_map(|node| Some((&node.id, node.requires.as_ref()?))) {
        let meets = |labels: &Labels| requires.iter().all(|(name, value)| labels.get(name) == Some(value));
        if !labels.is_empty() && !labels.iter().any(meets) {
            let option = |(name, value): (&Name, _)| {
                if name.as_str() == INSTALL_LABEL {
                    "--allow-install".to_owned()
                } else {
                    format!("--label {name}={value}")
                }
            };
            let options: Vec<_> = requires.iter().map(option).collect();
            return Err(Stop::usage(format!(
                "{}: no forager has the labels that the node {} requires; add {}",
                submission.file,
                node,
                options.join(" ")
            )));
        }
    }
    Ok(())
}

fn one_of<T: Copy + Send + Sync + 'static, const N: usize>(
    choices: [(&'static str, T); N],
) -> impl TypedValueParser<Value = T> {
    PossibleValuesParser::new(choices.map(|(name, _)| name)).try_map(move |chosen| {
        choices.iter().find(|(name, _)| *name == chosen).map(|(_, value)| *value).ok_or("unknown choice")
    })
}
