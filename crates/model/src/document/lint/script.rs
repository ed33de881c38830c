//! Splits a shell script into simple commands, just well enough to tell operators from quoted text.

/// How deeply command substitutions may nest.
const MAX_NESTING: usize = 16;

/// Operators that end a command. Here and below, an operator precedes its own prefixes.
const SEPARATORS: [&str; 10] = ["&&", "||", ";;", "|&", "|", "&", ";", "\n", "(", ")"];
const REDIRECTIONS: [&str; 9] = ["<<<", "<<-", "<<", "&>", ">&", "<&", ">|", "<", ">"];
const KEYWORDS: [&str; 9] = ["if", "elif", "while", "until", "then", "do", "else", "!", "{"];

/// The parts of a script that the shell itself interprets.
#[derive(Default)]
pub(super) struct Script<'t> {
    /// The commands of each substitution, and last those of the script.
    pub(super) lists: Vec<Vec<Command<'t>>>,
    /// Each use of `$NAME` or `${NAME}`.
    pub(super) variables: Vec<&'t str>,
}

/// A simple command.
pub(super) struct Command<'t> {
    /// Its words and redirection operators as written, without leading keywords.
    pub(super) words: Vec<&'t str>,
    /// The operator after it; empty at the end of the script.
    pub(super) separator: &'static str,
    /// Whether `if`, `while` or `until` tests it.
    pub(super) is_condition: bool,
}

impl<'t> Script<'t> {
    /// Returns `None` if a quote is not closed or substitutions nest too deeply.
    pub(super) fn parse(text: &'t str) -> Option<Self> {
        let mut parser = Parser { rest: text, script: Self::default(), delimiters: Vec::new() };
        parser.list(0)?;
        Some(parser.script)
    }

    pub(super) fn commands(&self) -> impl Iterator<Item = &Command<'t>> {
        self.lists.iter().flatten()
    }
}

impl<'t> Command<'t> {
    /// The first word that is not an assignment; empty after a subshell.
    pub(super) fn program(&self) -> &'t str {
        self.words.iter().copied().find(|word| !word.contains('=')).unwrap_or_default()
    }
}

pub(super) fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

struct Parser<'t> {
    rest: &'t str,
    script: Script<'t>,
    /// The delimiters of the here-documents that start on the next line.
    delimiters: Vec<&'t str>,
}

impl<'t> Parser<'t> {
    /// Reads commands up to the end of the script or of the current substitution.
    fn list(&mut self, depth: usize) -> Option<()> {
        let (mut commands, mut words) = (Vec::new(), Vec::new());
        let (mut is_condition, mut in_pattern, mut subshells) = (false, false, 0_usize);
        loop {
            while self.take(&[" ", "\t", "\\\n"]).is_some() {}
            if self.rest.starts_with('#') {
                self.rest = self.rest.trim_start_matches(|c| c != '\n');
            } else if let Some(operator) = self.take(&REDIRECTIONS) {
                words.push(operator);
            } else if let Some(separator) = self.take(&SEPARATORS).or(self.rest.is_empty().then_some("")) {
                let words = std::mem::take(&mut words);
                if !in_pattern && (!words.is_empty() || separator == "|") {
                    commands.push(Command { words, separator, is_condition });
                }
                match separator {
                    "\n" => self.skip_here_documents(),
                    ";;" => in_pattern = true,
                    "(" if !in_pattern => subshells += 1,
                    ")" if in_pattern => in_pattern = false,
                    ")" if subshells > 0 => subshells -= 1,
                    ")" | "" => break,
                    _ => {}
                }
            } else {
                let word = self.word(depth)?;
                match (words.as_slice(), word) {
                    ([], "if" | "elif" | "while" | "until") => is_condition = true,
                    ([], "then" | "do") => is_condition = false,
                    ([], "esac") => in_pattern = false,
                    (["case", _], "in") => in_pattern = true,
                    ([.., "<<" | "<<-"], _) => self.delimiters.push(word.trim_matches(['\'', '"', '\\'])),
                    _ => {}
                }
                if !words.is_empty() || !KEYWORDS.contains(&word) {
                    words.push(word);
                }
            }
        }
        self.script.lists.push(commands);
        Some(())
    }

    fn word(&mut self, depth: usize) -> Option<&'t str> {
        let (start, mut is_quoted) = (self.rest, false);
        while is_quoted || self.rest.starts_with(|c| !" \t\n|&;()<>".contains(c)) {
            match self.next()? {
                '"' => is_quoted = !is_quoted,
                '\\' => drop(self.next()),
                '\'' if !is_quoted => drop(self.until("'")?),
                '`' => drop(self.until("`")?),
                '$' => self.expansion(depth)?,
                _ => {}
            }
        }
        Some(&start[..start.len() - self.rest.len()])
    }

    /// Reads what follows a `$`.
    fn expansion(&mut self, depth: usize) -> Option<()> {
        let name = match self.take(&["((", "(", "{", "$"]) {
            Some("((") => return self.skip_arithmetic(),
            Some("(") => return if depth < MAX_NESTING { self.list(depth + 1) } else { None },
            Some("{") => self.until("}")?,
            Some(_) => "",
            None => self.rest.split(|c| !is_name_char(c)).next()?,
        };
        if !name.is_empty() && name.chars().all(is_name_char) {
            self.script.variables.push(name);
        }
        Some(())
    }

    fn skip_arithmetic(&mut self) -> Option<()> {
        let mut open = 2_usize;
        while open > 0 {
            match self.next()? {
                '(' => open += 1,
                ')' => open -= 1,
                _ => {}
            }
        }
        Some(())
    }

    fn skip_here_documents(&mut self) {
        for delimiter in std::mem::take(&mut self.delimiters) {
            while !self.rest.is_empty() {
                let line = self.until("\n").unwrap_or_else(|| std::mem::take(&mut self.rest));
                if line.trim_start_matches('\t') == delimiter {
                    break;
                }
            }
        }
    }

    fn next(&mut self) -> Option<char> {
        let next = self.rest.chars().next()?;
        self.rest = &self.rest[next.len_utf8()..];
        Some(next)
    }

    fn take(&mut self, choices: &[&'static str]) -> Option<&'static str> {
        let found = choices.iter().find(|choice| self.rest.starts_with(**choice))?;
        self.rest = &self.rest[found.len()..];
        Some(found)
    }

    /// Advances past `end`, and returns the text before it.
    fn until(&mut self, end: &str) -> Option<&'t str> {
        let (before, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(before)
    }
}
