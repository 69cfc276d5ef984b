//! The sequential model of a queue.

use super::operation::QueueOperation;
use crate::collections::answer::Answer;
use crate::collections::items::{Items, QueueChange};

impl<'a> Items<&'a str> {
    /// Executes one operation. Reports each change, in order.
    pub(crate) fn apply(
        &mut self,
        operation: &'a QueueOperation,
        mut on_change: impl FnMut(QueueChange<&'a str>),
    ) -> Answer<'a> {
        let len = self.0.len() as u64;
        let mut pop =
            || self.0.pop_front().inspect(|&value| on_change(QueueChange::Remove { value }));
        match operation {
            QueueOperation::Push { .. } | QueueOperation::PushAll { .. } => {
                for (_, value) in operation.access().written {
                    self.0.push_back(value);
                    on_change(QueueChange::Add { value });
                }
                Answer::Nothing
            }
            QueueOperation::Pop => Answer::Value(pop()),
            QueueOperation::PopMany { count } => {
                Answer::Values((0..*count).map_while(|_| pop()).collect())
            }
            QueueOperation::Clear if len > 0 => {
                self.0.clear();
                on_change(QueueChange::Clear);
                Answer::Count(len)
            }
            QueueOperation::Clear | QueueOperation::ReadLen => Answer::Count(len),
            QueueOperation::ReadFront => Answer::Value(self.0.front().copied()),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::collections::Kind;
    use crate::collections::testing::assert_follows;

    #[test]
    fn every_operation_returns_and_changes_what_the_documentation_says() {
        let rows = [
            ("pop", "none", ""),
            ("read_front", "none", ""),
            ("push 1", "", "add \"1\""),
            ("push_all 2 2 3", "", "add \"2\"; add \"2\"; add \"3\""),
            ("read_front", "1", ""),
            ("read_len", "4", ""),
            ("pop", "1", "remove \"1\""),
            ("pop_many 0", "", ""),
            ("pop_many 2", "2 2", "remove \"2\"; remove \"2\""),
            ("push 4", "", "add \"4\""),
            ("pop_many 5", "3 4", "remove \"3\"; remove \"4\""),
            ("pop_many 5", "", ""),
            ("clear", "0", ""),
            ("push_all 5 6", "", "add \"5\"; add \"6\""),
            ("clear", "2", "clear"),
            ("read_len", "0", ""),
            ("pop", "none", ""),
        ];
        assert_follows(Kind::Queue, &rows);
    }
}
