//! The digest that decides whether two submissions are the same graph.

use sha2::{Digest, Sha256};

use crate::{
    Action, Approval, DatasetInput, Dependency, FilePath, ForEach, GraphDefinition, Input, NodeDefinition, NodeFiles,
    NodeOptions, OnCancel, OnDeadline, OnFailure, Placeholder, SubGraph, Variable,
};

impl GraphDefinition {
    /// SHA-256 of the compiled graph. Documents that differ only in format, whitespace or defaults have equal digests.
    ///
    /// The encoding must not change: digests are stored and compared between versions. Every part is length-prefixed or
    /// has a fixed length, so no two graphs have the same encoding.
    pub fn digest(&self) -> [u8; 32] {
        let inner = self.digest_with_launches();
        if self.nodes.iter().all(|node| node.datasets().is_empty()) {
            return inner;
        }
        let mut encoder = Encoder(Sha256::new_with_prefix(b"antfarm graph 7\n"));
        encoder.0.update(inner);
        for node in &self.nodes {
            encoder.number(node.datasets().len() as u64);
            for DatasetInput { dataset, path, place } in node.datasets() {
                encoder.0.update(dataset.0);
                encoder.optional(path.as_ref().map(FilePath::as_str), Encoder::text);
                encoder.optional(place.as_ref().map(FilePath::as_str), Encoder::text);
            }
        }
        encoder.0.finalize().into()
    }

    fn digest_with_launches(&self) -> [u8; 32] {
        let inner = self.digest_with_options();
        let launches = self.nodes.iter().map(|node| Some(&node.options.as_ref()?.launch).filter(|it| !it.is_empty()));
        if launches.clone().all(|launch| launch.is_none()) {
            return inner;
        }
        let mut encoder = Encoder(Sha256::new_with_prefix(b"antfarm graph 6\n"));
        encoder.0.update(inner);
        for launch in launches {
            encoder.text(&serde_json::to_string(&launch).expect("the options serialize"));
        }
        encoder.0.finalize().into()
    }

    fn digest_with_options(&self) -> [u8; 32] {
        let inner = self.digest_with_files();
        if !self.has_options() {
            return inner;
        }
        let mut encoder = Encoder(Sha256::new_with_prefix(b"antfarm graph 5\n"));
        encoder.0.update(inner);
        encoder.number(u64::from(self.on_cancel == OnCancel::Cleanup));
        for node in &self.nodes {
            encoder.optional(node.options.as_deref(), Encoder::options);
        }
        encoder.0.finalize().into()
    }

    fn digest_with_files(&self) -> [u8; 32] {
        let inner = self.digest_with_constraints();
        let files = self.numbered().filter_map(|(no, node)| Some((no, node.files.as_deref()?)));
        let count = files.clone().count();
        if self.bundle.is_none() && count == 0 {
            return inner;
        }
        let mut encoder = Encoder(Sha256::new_with_prefix(b"antfarm graph 4\n"));
        encoder.0.update(inner);
        encoder.optional(self.bundle, |encoder, bundle| encoder.0.update(bundle.0));
        encoder.number(count as u64);
        for (no, files) in files {
            encoder.number(u64::from(no.0));
            encoder.files(files);
        }
        encoder.0.finalize().into()
    }

    fn digest_with_constraints(&self) -> [u8; 32] {
        let inner = self.digest_with_controls();
        let requires = self.numbered().filter_map(|(no, node)| Some((no, node.requires.as_ref()?)));
        let count = requires.clone().count();
        if self.max_parallel.is_none() && count == 0 {
            return inner;
        }
        let mut encoder = Encoder(Sha256::new_with_prefix(b"antfarm graph 3\n"));
        encoder.0.update(inner);
        encoder.optional(self.max_parallel.map(u64::from), Encoder::number);
        encoder.number(count as u64);
        for (no, labels) in requires {
            encoder.number(u64::from(no.0));
            encoder.number(labels.len() as u64);
            for (name, value) in labels.iter() {
                encoder.text(name.as_str());
                encoder.text(value);
            }
        }
        encoder.0.finalize().into()
    }

    /// The digest of only the fields that release 0.1.0 has. The full digest builds on it, and adds newer fields only
    /// if they differ from their defaults.
    fn plain_digest(&self) -> [u8; 32] {
        let Self {
            id,
            on_failure,
            on_deadline,
            max_parallel: _,
            bundle: _,
            on_cancel: _,
            params: _,
            document: _,
            result: _,
            nodes,
        } = self;
        let mut encoder = Encoder(Sha256::new_with_prefix(b"antfarm graph 1\n"));
        encoder.text(id.as_str());
        encoder.number(match on_failure {
            OnFailure::FailGraph => 0,
            OnFailure::Continue => 1,
        });
        encoder.number(match on_deadline {
            OnDeadline::FailGraph => 0,
            OnDeadline::SkipSuccessors => 1,
            OnDeadline::Continue => 2,
        });
        encoder.number(nodes.len() as u64);
        for node in nodes {
            encoder.node(node);
        }
        encoder.0.finalize().into()
    }

    fn digest_with_controls(&self) -> [u8; 32] {
        let controlled = self.numbered().filter(|(_, node)| node.has_control());
        let count = controlled.clone().count();
        if count == 0 {
            return self.plain_digest();
        }
        let mut encoder = Encoder(Sha256::new_with_prefix(b"antfarm graph 2\n"));
        encoder.0.update(self.plain_digest());
        encoder.number(count as u64);
        for (no, node) in controlled {
            encoder.number(u64::from(no.0));
            encoder.control(node);
        }
        encoder.0.finalize().into()
    }
}

struct Encoder(Sha256);

impl Encoder {
    fn node(&mut self, node: &NodeDefinition) {
        let NodeDefinition {
            id,
            tool,
            args,
            after,
            deadline,
            not_before,
            timeout,
            retries,
            pin,
            array,
            placeholders: _,
            when: _,
            relative_deadline: _,
            relative_not_before: _,
            requires: _,
            for_each: _,
            files: _,
            options: _,
        } = node;
        self.text(id.as_str());
        self.text(tool.as_str());
        self.text(&args.json);
        self.number(args.references.len() as u64);
        for reference in &args.references {
            self.number(u64::from(reference.at));
            self.dependency(reference.of);
            self.optional(reference.pointer.as_deref(), Self::text);
        }
        self.number(after.len() as u64);
        for dependency in after {
            self.dependency(*dependency);
        }
        self.optional(deadline.map(|time| time.0), Self::number);
        self.optional(not_before.map(|time| time.0), Self::number);
        self.optional(timeout.map(|span| span.0), Self::number);
        self.optional(retries.map(u64::from), Self::number);
        self.optional(pin.as_ref().map(crate::Name::as_str), Self::text);
        self.optional(array.map(u64::from), Self::number);
    }

    fn control(&mut self, node: &NodeDefinition) {
        let NodeDefinition { when, for_each, placeholders, relative_deadline, relative_not_before, .. } = node;
        self.text(when.as_str());
        match for_each.as_deref() {
            None => self.number(0),
            Some(ForEach::List(items)) => {
                self.number(1);
                self.number(items.len() as u64);
                for item in items {
                    self.text(item);
                }
            }
            Some(ForEach::Result { of, pointer }) => {
                self.number(2);
                self.dependency(*of);
                self.text(pointer);
            }
        }
        self.number(placeholders.len() as u64);
        for Placeholder { at, variable, pointer } in placeholders {
            self.number(u64::from(*at));
            self.number(match variable {
                Variable::Item => 0,
                Variable::Failures => 1,
            });
            self.text(pointer);
        }
        self.optional(relative_deadline.map(|span| span.0), Self::number);
        self.optional(relative_not_before.map(|span| span.0), Self::number);
    }

    fn files(&mut self, NodeFiles { inputs, outputs }: &NodeFiles) {
        self.number(inputs.len() as u64);
        for Input { of, path, place } in inputs {
            self.dependency(*of);
            self.optional(path.as_ref().map(FilePath::as_str), Self::text);
            self.optional(place.as_ref().map(FilePath::as_str), Self::text);
        }
        self.number(outputs.len() as u64);
        for pattern in outputs {
            self.text(pattern.as_str());
        }
    }

    /// Leaves out what follows from a condition's text or a sub-graph's document.
    fn options(&mut self, options: &NodeOptions) {
        let NodeOptions {
            description,
            backoff,
            optional,
            none_failed,
            any_succeeded,
            condition,
            action,
            resources,
            run,
            launch: _,
            near_inputs,
            datasets: _,
        } = options;
        self.optional(description.as_deref(), Self::text);
        self.optional(*backoff, |encoder, backoff| {
            for number in [backoff.initial.0, backoff.factor_percent.into(), backoff.max.0] {
                encoder.number(number);
            }
        });
        self.optional(resources.as_deref(), |encoder, resources| encoder.text(&resources.to_string()));
        self.optional(run.effects.map(crate::EffectClass::as_str), Self::text);
        self.optional(run.cost_class.map(crate::CostClass::as_str), Self::text);
        self.number(u64::from(run.persistent) + 2 * u64::from(*near_inputs));
        self.number(u64::from(*optional));
        self.number(u64::from(*none_failed) + u64::from(*any_succeeded));
        self.optional(condition.as_ref(), |encoder, condition| {
            encoder.text(&condition.text);
            encoder.texts(condition.params.iter().map(|(_, value)| &**value));
        });
        self.optional(action.as_ref(), |encoder, action| match action {
            Action::Approval(Approval { prompt, tokens }) => {
                encoder.text(prompt);
                encoder.texts(tokens.iter().map(crate::Name::as_str));
            }
            Action::Graph(SubGraph { document, imports, .. }) => {
                encoder.text(document);
                encoder.texts(imports.iter().map(|(name, _)| name.as_str()));
            }
        });
    }

    fn texts<'a>(&mut self, texts: impl ExactSizeIterator<Item = &'a str>) {
        self.number(texts.len() as u64);
        texts.for_each(|text| self.text(text));
    }

    fn dependency(&mut self, dependency: Dependency) {
        self.number(u64::from(dependency.node.0));
        self.optional(dependency.index.map(u64::from), Self::number);
    }

    fn optional<T>(&mut self, value: Option<T>, write: impl FnOnce(&mut Self, T)) {
        self.number(u64::from(value.is_some()));
        if let Some(value) = value {
            write(self, value);
        }
    }

    fn text(&mut self, text: &str) {
        self.number(text.len() as u64);
        self.0.update(text);
    }

    fn number(&mut self, number: u64) {
        self.0.update(number.to_le_bytes());
    }
}
