//! The schedule of one run of a survey.
//!
//! Time is counted in *ticks* of [`Bench::interval_us`](super::bench::Bench::interval_us). Each tick has room for one
//! new packet, an *original*, and for a replay after it. An original is identified by its tick.

/// The replay of one original. No other replay uses that original, because a refusal may renew its entry.
#[derive(Clone, Copy)]
pub(super) struct PlannedReplay {
    /// The age or the number of newer packets that it tests.
    pub rung: u64,
    pub original: u64,
    pub at: u64,
}

/// The new packets that the receiver gets between an original and its replay.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Traffic {
    /// Only the originals of other replays.
    #[default]
    Silent,
    /// Also one just before the replay.
    Busy,
    /// One in each tick.
    Burst,
    /// One in each tick, each from another sender.
    ManySenders,
}

impl Traffic {
    /// Whether the rungs are numbers of newer packets instead of ages.
    pub const fn counts_packets(self) -> bool {
        matches!(self, Self::Burst | Self::ManySenders)
    }
}

#[derive(Clone, Default)]
pub(super) struct Experiment {
    pub traffic: Traffic,
    /// The number of originals from tick 0 on. It is at least 1.
    pub burst: u64,
    /// The later originals, in order.
    pub singles: Vec<u64>,
    /// In order of time.
    pub replays: Vec<PlannedReplay>,
    /// The lead of the sender's clock.
    pub lead_ms: i64,
    /// Replaces `lead_ms` for the first originals.
    pub first_leads_ms: Vec<i64>,
    pub restart_at: Option<u64>,
}

impl Experiment {
    pub fn new(traffic: Traffic) -> Self {
        Self { traffic, burst: 1, ..Self::default() }
    }

    /// Replays a packet after each of these ascending numbers of newer ones.
    pub fn at_distances(distances: &[u64]) -> Self {
        let mut experiment = Self::new(Traffic::Burst);
        let mut previous_at: u64 = 0;
        for (original, &rung) in (0..).zip(distances) {
            let at = original + rung;
            // A program can keep its first ids for ever and still forget later ones.
            if previous_at > distances.len() as u64 {
                experiment.add(PlannedReplay {
                    rung: at - previous_at,
                    original: previous_at - 1,
                    at: at - 1,
                });
            }
            experiment.add(PlannedReplay { rung, original, at });
            previous_at = at;
        }
        experiment
    }

    pub fn add_original(&mut self, tick: u64) {
        if tick >= self.burst
            && let Err(index) = self.singles.binary_search(&tick)
        {
            self.singles.insert(index, tick);
        }
    }

    /// Adds the new packets that precede a replay at this tick.
    pub fn add_traffic(&mut self, at: u64) {
        match self.traffic {
            Traffic::Silent => {}
            Traffic::Busy => self.add_original(at),
            Traffic::Burst => self.burst = self.burst.max(at + 1),
            Traffic::ManySenders => (0..=at).for_each(|tick| self.add_original(tick)),
        }
    }

    /// Adds a replay with its original and its traffic.
    pub fn add(&mut self, replay: PlannedReplay) {
        self.add_traffic(replay.at);
        self.add_original(replay.original);
        let index = self.replays.partition_point(|other| other.at <= replay.at);
        self.replays.insert(index, replay);
    }

    /// The number of originals before this tick.
    pub fn originals_before(&self, tick: u64) -> usize {
        tick.min(self.burst) as usize + self.singles.partition_point(|single| *single < tick)
    }

    /// The first tick after all packets.
    pub fn end(&self) -> u64 {
        let last_ticks = self.singles.last().copied().max(self.replays.last().map(|replay| replay.at));
        self.burst.max(last_ticks.map_or(0, |tick| tick + 1))
    }

    /// The same experiment without the packets after this tick.
    pub fn until(&self, last: u64) -> Self {
        let mut shorter = self.clone();
        shorter.burst = self.burst.min(last + 1);
        shorter.singles.retain(|tick| *tick <= last);
        shorter.replays.retain(|replay| replay.at <= last);
        shorter
    }

    /// The same experiment up to the tick of `replay`, without the replays that follow its original. They may renew
    /// older entries, which then count as newer packets.
    pub fn leading_to(&self, replay: PlannedReplay) -> Self {
        let mut shorter = self.until(replay.at);
        shorter.replays.retain(|earlier| earlier.at < replay.original);
        shorter
    }
}
