//! Reassembles arguments that arrive in parts, and puts them into the assignments that refer to them.

use std::sync::Arc;

use super::latest::Latest;
use crate::session::{Command, Task};
use crate::{ArgsPart, JsonText};

/// The large `args` that a session has received in parts.
#[derive(Default)]
pub(super) struct LargeArguments {
    partial: String,
    complete: Option<JsonText>,
}

/// A queen's violation of the protocol for transferring large arguments.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    #[error("a part of large arguments is out of order")]
    OutOfOrder,
    #[error("large arguments are not valid JSON")]
    NotJson,
    #[error("an assignment refers to arguments that were not sent")]
    NotSent,
}

impl LargeArguments {
    pub(super) fn add(&mut self, ArgsPart { offset, total, text }: &ArgsPart) -> Result<(), TransferError> {
        if *offset == 0 {
            (self.partial, self.complete) = (String::new(), None);
        }
        if *offset != self.partial.len() || offset + text.len() > *total {
            return Err(TransferError::OutOfOrder);
        }
        self.partial.push_str(text);
        if self.partial.len() == *total && *total > 0 {
            self.complete = Some(JsonText::new(std::mem::take(&mut self.partial)).map_err(|_| TransferError::NotJson)?);
        }
        Ok(())
    }

    /// Puts the transferred arguments into the tasks that refer to them. All attempts share one copy of the text, and
    /// the instances of a range still share their task.
    pub(super) fn fill_in<'a>(&self, tasks: impl Iterator<Item = &'a mut Arc<Task>>) -> Result<(), TransferError> {
        let mut latest = Latest::default();
        for task in tasks.filter(|task| task.options.transferred_args) {
            let args = self.complete.as_ref().ok_or(TransferError::NotSent)?;
            *task = latest.convert(task, || {
                let mut filled = Task { command: Command::new(&task.tool, args.clone()), ..Task::clone(task) };
                filled.options.transferred_args = false;
                Arc::new(filled)
            });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn argument_parts_must_arrive_in_order_and_a_new_transfer_replaces_an_unfinished_one() {
        let mut arguments = LargeArguments::default();
        let mut add = |offset, total, text: &str| {
            let added = arguments.add(&ArgsPart { offset, total, text: text.to_owned() });
            added.map(|()| arguments.complete.as_ref().map(|args| args.as_str().to_owned()))
        };
        assert_eq!(add(0, 9, "[7,"), Ok(None));
        assert_eq!(add(0, 5, "[1,"), Ok(None));
        assert_eq!(add(3, 5, "2]"), Ok(Some("[1,2]".to_owned())));
        assert_eq!(add(0, 0, ""), Ok(None));
        assert_eq!(add(3, 5, "2]"), Err(TransferError::OutOfOrder));
        assert_eq!(add(0, 1, "12"), Err(TransferError::OutOfOrder));
        assert_eq!(add(0, 1, "["), Err(TransferError::NotJson));
    }
}
