//! Client-side row validation: watermark checks and proofs of ownership.

use super::model::SequenceModel;
use super::rules::{Compared, Condition, ConfirmedBy, Proof, Verdict};
use super::state::{Attempt, Cause, Row, State, Watermark};
use super::store::{Comparison, compare, same_uuid};

impl SequenceModel {
    /// S4: returns the reason to stop, if any. A real contradiction is recorded on the handle even
    /// if the rules under test ignore it.
    pub(crate) fn validate(
        &self,
        state: &mut State,
        client: usize,
        sent: Option<Watermark>,
        row: &Row,
    ) -> Option<Cause> {
        let handle = &mut state.handles[self.handle(client)];
        let actual =
            sent.map_or(Comparison::Consistent, |watermark| compare(watermark, row, |a, b| a == b));
        handle.contradicted |= actual != Comparison::Consistent;
        let watermark = match self.rules.compared {
            Compared::WhenSent => sent,
            Compared::OnArrival => handle.watermark,
        };
        let same = |a, b| same_uuid(a, b, &self.rules, &self.setup);
        let (verdict, cause) = match watermark.map(|watermark| compare(watermark, row, same)) {
            Some(Comparison::Recreated) => (Verdict::Stop, Cause::Recreated),
            Some(Comparison::Behind) => (self.rules.behind, Cause::Regressed),
            Some(Comparison::NodeChanged) => (self.rules.node_changed, Cause::NodeChanged),
            _ if row.retired => (Verdict::Stop, Cause::Retired),
            _ => return None,
        };
        (verdict == Verdict::Stop).then_some(cause)
    }

    /// S4: raises the watermark, which never moves backward.
    pub(crate) fn raise(&self, state: &mut State, client: usize, to: Watermark) {
        let watermark = self.watermark(state, client);
        let further =
            |watermark: &Watermark| to.value > watermark.value || to.created != watermark.created;
        if watermark.as_ref().is_none_or(further) {
            *watermark = Some(to);
        }
    }

    /// S1, S3: returns whether `row` proves that `attempt` was applied.
    pub(crate) fn proves(&self, row: &Row, attempt: &Attempt) -> bool {
        let node = same_uuid(row.node, attempt.node, &self.rules, &self.setup);
        let value = row.value == attempt.to;
        match self.rules.proof {
            Proof::NodeAndValue => node && value,
            Proof::Node => node,
            Proof::Value => value,
        }
    }

    pub(crate) fn condition_includes_node(&self) -> bool {
        self.rules.condition != Condition::WithoutNode
    }

    /// S7: returns whether `row`, which has passed the watermark check, confirms an applied write.
    pub(crate) fn confirms(&self, row: &Row, attempt: &Attempt) -> bool {
        self.rules.confirmed_by == ConfirmedBy::OwnOrLater || shows(row, attempt)
    }
}

/// Returns whether `row` holds the attempt's UUID or names the attempt as its predecessor.
pub(crate) fn shows(row: &Row, attempt: &Attempt) -> bool {
    row.node == attempt.node || row.after == Some((attempt.to, attempt.node))
}

impl Attempt {
    /// Returns the watermark after this attempt is applied.
    pub(crate) fn after(&self) -> Watermark {
        Watermark { value: self.to, node: self.node, created: self.created }
    }
}
