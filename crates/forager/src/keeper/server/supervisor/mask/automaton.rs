//! Finds many byte strings in one pass, by the algorithm of Aho and Corasick (1975).

use std::collections::VecDeque;

/// A state of the automaton: the longest suffix of the input so far that is a prefix of a pattern.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct State(u32);

impl State {
    /// The root of the trie. In a `child` or `sibling` field, it means that there is no such node.
    pub(super) const START: Self = Self(0);
}

/// A trie of the patterns, which takes 24 bytes per pattern byte. It treats `+` as a space, as URLs do.
pub(super) struct Automaton {
    nodes: Vec<Node>,
    /// The children of the start state, indexed by byte for speed, because most input bytes are looked up here.
    first: [State; 256],
}

#[derive(Clone, Copy, Default)]
struct Node {
    byte: u8,
    child: State,
    sibling: State,
    /// The failure link: the state of this node's longest proper suffix.
    fallback: State,
    depth: u32,
    /// The length of the longest pattern that ends here, or 0.
    matched: u32,
}

impl Automaton {
    pub(super) fn new(patterns: &[Vec<u8>]) -> Self {
        let mut automaton = Self { nodes: vec![Node::default()], first: [State::START; 256] };
        for pattern in patterns {
            let end = pattern.iter().fold(State::START, |state, byte| automaton.extend(state, fold(*byte)));
            let node = &mut automaton.nodes[end.0 as usize];
            node.matched = node.depth;
        }
        automaton.link_fallbacks();
        automaton
    }

    /// The state after one more byte. Amortized O(1).
    pub(super) fn next(&self, mut state: State, byte: u8) -> State {
        loop {
            let child = self.child(state, fold(byte));
            if child != State::START || state == State::START {
                return child;
            }
            state = self.node(state).fallback;
        }
    }

    /// The length of the pattern prefix that the state has matched.
    pub(super) fn depth(&self, state: State) -> usize {
        self.node(state).depth as usize
    }

    /// The length of the longest pattern that has just ended, or 0.
    pub(super) fn matched(&self, state: State) -> usize {
        self.node(state).matched as usize
    }

    fn node(&self, state: State) -> &Node {
        &self.nodes[state.0 as usize]
    }

    fn child(&self, state: State, byte: u8) -> State {
        if state == State::START {
            return self.first[usize::from(byte)];
        }
        let mut child = self.node(state).child;
        while child != State::START && self.node(child).byte != byte {
            child = self.node(child).sibling;
        }
        child
    }

    fn extend(&mut self, parent: State, byte: u8) -> State {
        let existing = self.child(parent, byte);
        if existing != State::START {
            return existing;
        }
        let new = State(u32::try_from(self.nodes.len()).expect("secrets fit in a frame to the keeper"));
        let sibling = std::mem::replace(&mut self.nodes[parent.0 as usize].child, new);
        self.nodes.push(Node { byte, sibling, depth: self.node(parent).depth + 1, ..Node::default() });
        if parent == State::START {
            self.first[usize::from(byte)] = new;
        }
        new
    }

    /// Computes the failure links breadth first, because a node's link depends on those of shallower nodes.
    fn link_fallbacks(&mut self) {
        let mut parents: VecDeque<State> = self.first.into_iter().filter(|state| *state != State::START).collect();
        while let Some(parent) = parents.pop_front() {
            let mut child = self.node(parent).child;
            while child != State::START {
                let fallback = self.next(self.node(parent).fallback, self.node(child).byte);
                let inherited = self.node(fallback).matched;
                let node = &mut self.nodes[child.0 as usize];
                (node.fallback, node.matched) = (fallback, node.matched.max(inherited));
                parents.push_back(child);
                child = node.sibling;
            }
        }
    }
}

const fn fold(byte: u8) -> u8 {
    if byte == b'+' { b' ' } else { byte }
}
