//! Selects, packs and places files.
