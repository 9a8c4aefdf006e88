//! Counts the engines' answers to admissions by verdict, and all refusals by reason.

use super::*;

/// Counts answers by verdict, refusals by reason, and undispatched admissions over time.
#[derive(Default)]
pub struct Answers {
    /// The number of admissions with each verdict.
    verdicts: BTreeMap<&'static str, u64>,
    /// The number of refused admissions, failed verifications, refused sequence reservations and failed opens, by reason.
    reasons: BTreeMap<&'static str, u64>,
    /// The number of admissions in each time slice that led to no dispatch.
    undispatched: Vec<u64>,
}

impl Monitor for Answers {
    reads!(World { OpenFailed } Seen { Unverified Answered ReserveAnswered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, _: &mut Found) {
        match *event {
            Event::Seen(Observed::Answered { answer, .. }) => {
                let verdict = match answer {
                    Answer::Verdict(verdict) => verdict.id(),
                    Answer::Refused(reason) => {
                        *self.reasons.entry(reason).or_default() += 1;
                        "refused"
                    }
                    Answer::FailedBatch => "failed-batch",
                    Answer::Unscheduled => "unscheduled",
                };
                *self.verdicts.entry(verdict).or_default() += 1;
                *now.slices.entry(&mut self.undispatched, now.at) += u64::from(!answer.dispatches());
            }
            Event::Seen(Observed::ReserveAnswered { refusal: Some(reason), .. })
            | Event::Seen(Observed::Unverified { reason, .. })
            | Event::World(World::OpenFailed { reason, .. }) => *self.reasons.entry(reason).or_default() += 1,
            _ => {}
        }
    }

    fn figures(&mut self, _: &Now<'_>) -> Figures {
        let verdicts = Shape::Counts(take(&mut self.verdicts));
        let reasons = Shape::Counts(take(&mut self.reasons));
        let refused = Shape::Rates([("refused", take(&mut self.undispatched))].into_iter().collect());
        vec![
            ("verdicts", Figure::new("Verdicts on admissions", "admissions", verdicts)),
            ("refusals", Figure::new("Refusals, by reason", "refusals", reasons)),
            ("refused", Figure::new("Admissions refused", "admissions", refused)),
        ]
    }
}
