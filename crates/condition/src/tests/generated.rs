//! Conditions drawn from a grammar, in which `B`, `N`, `S` and `L` are booleans, numbers, strings and lists.

use cel::parser::PrattParser;
use cel::{Context, Value};

use super::{evaluate, parse};

const SEEDS: u64 = 1500;

/// Values of any type, with the boundaries of each.
const ODD_VALUES: &str = "null;0.5;-0.0;1e308;(0.0/0.0);(1.0/0.0);-9223372036854775808;0u;results.check.id;\
    results.check;results.check.counts;results.failed;results.other;params.env;item;{};type(1)";
const ODD_RULES: &str = "{S:N,N:B};(L).a;has((L).a);double(S);bool(S);(S).matches('^a|.$');(S).trim();type(N)";

/// A linear congruential generator, because a pure crate does not depend on `rand`.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33) as usize % bound
    }
}

/// The leaves and the other rules of a symbol.
fn rules(symbol: char) -> Option<[&'static str; 2]> {
    Some(match symbol {
        'B' => [
            "true;false",
            "B&&B;B||B;!(B);N<N;N>=N;S<=S;N==N;L!=L;N in L;S in {S:N};(S).contains(S);(S).endsWith(S);\
             (L).all(x,B);(L).exists(x,B);(L).exists_one(x,B)",
        ],
        'N' => ["0;1;2;-1;x;x;9223372036854775807", "N+N;N-N;N*N;N/N;N%N;-(N);size(L);size(S);int(S);(L)[N];B?N:N"],
        'S' => ["'';'a';'é';'12'", "S+S;string(N);{S:S}[S]"],
        'L' => ["[];[1,2,3]", "[N,N];L+L;(L).map(x,N);(L).map(x,B,N);(L).filter(x,B)"],
        _ => return None,
    })
}

/// Replaces the symbols in `rule`. `odd` is the chance, in percent, of ignoring a symbol's type.
fn expand(rule: &str, depth: u32, odd: usize, random: &mut Random) -> String {
    let replace = |symbol: char| {
        let Some(typed) = rules(symbol) else { return symbol.to_string() };
        let [leaves, others] = if random.below(100) < odd { [ODD_VALUES, ODD_RULES] } else { typed };
        let choices: Vec<_> = if depth == 0 || random.below(5) == 0 { leaves } else { others }.split(';').collect();
        let rule = choices[random.below(choices.len())];
        format!("({})", expand(rule, depth.saturating_sub(1), odd, random))
    };
    rule.chars().map(replace).collect()
}

fn draw(seed: u64, odd: usize) -> String {
    expand("[2].all(x,B)", 4, odd, &mut Random(seed))
}

#[test]
fn hooks_do_not_change_the_verdict_of_a_well_typed_condition() {
    let context = Context::default();
    for seed in 0..SEEDS {
        let text = draw(seed, 0);
        let plain = context.resolve(&PrattParser::new().parse(&text).expect("the grammar is valid"));
        assert_eq!(evaluate(&parse(&text)).ok().map(Value::Bool), plain.ok(), "seed {seed}: {text}");
    }
}

#[test]
fn ill_typed_conditions_give_a_deterministic_verdict_or_error() {
    let mut verdicts = 0;
    for seed in 0..SEEDS {
        let text = draw(seed, 25);
        let outcome = std::panic::catch_unwind(|| evaluate(&parse(&text)));
        verdicts += u64::from(outcome.unwrap_or_else(|_| panic!("seed {seed}: {text}")).is_ok());
    }
    assert!((SEEDS / 5..SEEDS * 4 / 5).contains(&verdicts), "{verdicts} verdicts: both outcomes must be common");
}
