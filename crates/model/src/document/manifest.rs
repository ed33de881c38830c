//! A tool's manifest as a document, for TOML files and JSON bodies.

use serde::{Deserialize, Serialize};

use crate::{Backoff, CostClass, EffectClass, Fault, InvalidSpan, Manifest, Name, Span};

use super::MAX_RETRIES;

/// An unvalidated manifest. serde checks types and unknown fields; the conversion to [`Manifest`] checks values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ManifestDocument {
    /// The name that nodes use for the tool.
    pub name: String,
    /// The cost class, which selects the queue.
    pub cost_class: CostClass,
    /// Whether the tool is safe to repeat.
    #[serde(default)]
    pub effects: EffectClass,
    /// The time limit of an attempt, such as `10m`.
    #[serde(default = "default_timeout", deserialize_with = "Span::deserialize_text")]
    pub timeout: String,
    /// The number of retries after the first attempt.
    #[serde(default = "default_retries")]
    pub retries: u32,
    /// The wait between attempts.
    #[serde(default)]
    pub backoff: BackoffDocument,
}

/// An unvalidated backoff.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct BackoffDocument {
    /// The wait after the first failure, such as `1s`.
    #[serde(deserialize_with = "Span::deserialize_text")]
    pub initial: String,
    /// The multiplier for each further wait, in percent; 200 doubles it.
    pub factor_percent: u32,
    /// The longest wait, such as `1m`.
    #[serde(deserialize_with = "Span::deserialize_text")]
    pub max: String,
}

/// The allowed backoff factors, in percent: waits never shrink, and grow at most tenfold.
pub(super) const FACTORS_PERCENT: std::ops::RangeInclusive<u32> = 100..=1_000;

fn default_timeout() -> String {
    Manifest::DEFAULT_TIMEOUT.to_string()
}

fn default_retries() -> u32 {
    Manifest::DEFAULT_RETRIES
}

impl Default for BackoffDocument {
    fn default() -> Self {
        (&Backoff::default()).into()
    }
}

impl From<&Backoff> for BackoffDocument {
    fn from(backoff: &Backoff) -> Self {
        Self {
            initial: backoff.initial.to_string(),
            factor_percent: backoff.factor_percent,
            max: backoff.max.to_string(),
        }
    }
}

impl From<&Manifest> for ManifestDocument {
    fn from(manifest: &Manifest) -> Self {
        Self {
            name: manifest.name.to_string(),
            cost_class: manifest.cost_class,
            effects: manifest.effects,
            timeout: manifest.timeout.to_string(),
            retries: manifest.retries,
            backoff: (&manifest.backoff).into(),
        }
    }
}

impl TryFrom<ManifestDocument> for Manifest {
    type Error = Vec<Fault>;

    fn try_from(document: ManifestDocument) -> Result<Self, Vec<Fault>> {
        let mut errors = Vec::new();
        let name = checked("name", Name::new(&document.name), &mut errors);
        let timeout = checked("timeout", span(&document.timeout), &mut errors);
        let initial = checked("backoff.initial", span(&document.backoff.initial), &mut errors);
        let max = checked("backoff.max", span(&document.backoff.max), &mut errors);
        if document.retries > MAX_RETRIES {
            errors.push(field_error("retries", format!("must be at most {MAX_RETRIES}, not {}", document.retries)));
        }
        let factor_percent = document.backoff.factor_percent;
        if !FACTORS_PERCENT.contains(&factor_percent) {
            let (least, most) = (FACTORS_PERCENT.start(), FACTORS_PERCENT.end());
            errors.push(field_error(
                "backoff.factor_percent",
                format!("must be from {least} to {most}, not {factor_percent}"),
            ));
        }
        if let (Some(initial), Some(max)) = (initial, max)
            && initial > max
        {
            errors.push(field_error(
                "backoff.initial",
                format!("must not be longer than backoff.max; {initial} is longer than {max}"),
            ));
        }
        match (name, timeout, initial, max) {
            (Some(name), Some(timeout), Some(initial), Some(max)) if errors.is_empty() => Ok(Self {
                name,
                cost_class: document.cost_class,
                effects: document.effects,
                timeout,
                retries: document.retries,
                backoff: Backoff { initial, factor_percent, max },
            }),
            _ => Err(errors),
        }
    }
}

/// The maximum value of a tool's `disconnect_grace`.
const MAX_GRACE: Span = Span::from_secs(24 * 3_600);

/// Validates `disconnect_grace` for a tool of this effect class. Zero is the same as no grace.
pub fn disconnect_grace(text: Option<&str>, effects: EffectClass) -> Result<Option<Span>, Fault> {
    let invalid = |message| Err(field_error("disconnect_grace", message));
    match text.map(str::parse::<Span>) {
        None | Some(Ok(Span(0))) => Ok(None),
        Some(Err(error)) => invalid(error.to_string()),
        Some(Ok(grace)) if grace > MAX_GRACE => invalid(format!("must be at most {MAX_GRACE}, not {grace}")),
        Some(Ok(grace)) if effects == EffectClass::Guarded => Ok(Some(grace)),
        Some(Ok(_)) => {
            invalid(format!("applies only to guarded tools; {effects} attempts already outlive their lease"))
        }
    }
}

/// Why a text is not a valid timeout or wait.
#[derive(Debug, thiserror::Error)]
enum SpanError {
    #[error(transparent)]
    Invalid(#[from] InvalidSpan),
    #[error("must be greater than zero")]
    Zero,
}

fn span(text: &str) -> Result<Span, SpanError> {
    let span: Span = text.parse()?;
    if span.0 == 0 { Err(SpanError::Zero) } else { Ok(span) }
}

fn checked<T, E: std::fmt::Display>(path: &str, value: Result<T, E>, errors: &mut Vec<Fault>) -> Option<T> {
    value.map_err(|why| errors.push(field_error(path, why.to_string()))).ok()
}

fn field_error(path: &str, message: String) -> Fault {
    Fault { path: path.to_owned(), position: None, message }
}
