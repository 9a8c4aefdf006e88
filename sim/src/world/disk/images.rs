//! Every state that the end of a life can leave, each once: operations under way may have taken effect, in part or not at all,
//! and where power fails each pending change survives or not.
//!
//! Promise: names are decided before contents, and two ways to decide the same are merged as soon as they are, so that
//! what cannot be told apart costs nothing. What is given is what a death of the plan with those survivors leaves. It is complete,
//! or says that it is not.

use super::names::NameChange;
use super::state::{Scope, State, Unread, bare_part, directory_part, file_part, platter_content};
use super::{Choice, Disk, PowerLossReport, Request};
use crate::plan::{DiskProfile, Survivors};
use groundhog_engine::host::disk::DiskRequest;
use std::collections::{BTreeMap, BTreeSet};

/// Beyond this many undecided sizes and sectors of one file, not all of its contents are looked at.
const CONTENT_CHOICES: usize = 16;

/// Ways to decide that are looked at for each image that is asked for at most.
const WAYS_AN_IMAGE: usize = 16;

/// Ways for the operations that are cut short to end that are looked at most. Each is a disk of its own.
const MOST_WAYS: usize = 4_096;

/// Sectors of a torn write that are looked at; beyond these the last ones are lost in every way.
const MOST_SECTORS: usize = 12;

/// The distinct states that could be left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Images {
    /// The states, with what survives in each; of a power failure alone, by the places in [`Disk::pending_choices`]. Where
    /// several ways lead to a state, one with few survivors.
    pub images: BTreeMap<State, Survivors>,
    /// Whether these are all.
    pub complete: bool,
}

/// What the end of a life could leave.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ends {
    /// Of a process crash.
    pub process: Images,
    /// Of a power failure.
    pub power: Images,
}

/// One way for the operations that are cut short to end.
struct Way {
    disk: Disk,
    kept: Vec<u32>,
}

struct Cutting<'a> {
    unread: Unread<'a>,
    /// Changes that were asked for so far.
    asked: u32,
    complete: bool,
}

/// Of two ways to the same the one with fewer survivors stays. Whether there was room for it.
fn keep<K: Ord, W>(ways: &mut BTreeMap<K, W>, to: K, way: W, most: usize, len: impl Fn(&W) -> usize) -> bool {
    let room = ways.len() < most;
    match ways.get_mut(&to) {
        Some(known) if len(&way) < len(known) => *known = way,
        Some(_) => {}
        None if room => drop(ways.insert(to, way)),
        None => return false,
    }
    true
}

/// Where names lead after some of the changes are decided.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Names {
    /// Where changed names that still count lead, by entry.
    leads: BTreeMap<u32, Option<u32>>,
    /// Bare directories in which a name that is deleted unread survives for good.
    littered: BTreeSet<u32>,
    /// Up to which operation a surviving rename wrote a file (profile `ordered`).
    whole_up_to: BTreeMap<u32, u64>,
}

/// What decides one way: the places of the survivors.
type Kept = Vec<u32>;

impl Disk {
    /// What an end of the life now could leave; `cut` are the operations that it cuts short, in the order in which a death
    /// asks for them. At most `most` states of each kind of death.
    pub fn ends(&self, cut: &[DiskRequest], unread: Unread<'_>, most: usize) -> Ends {
        let cut: Vec<_> = cut.iter().cloned().map(Request::Basic).collect();
        self.crash_states(&cut, unread, most)
    }

    /// Like [`Disk::ends`], for any kind of request.
    pub(crate) fn crash_states(&self, cut: &[Request], unread: Unread<'_>, most: usize) -> Ends {
        let mut walk = Cutting { unread, asked: 0, complete: true };
        let mut ways = vec![Way { disk: self.clone(), kept: Vec::new() }];
        // A file that another operation is about to give another name counts though its own name does not.
        let renames =
            cut.len() > 1 && cut.iter().any(|one| matches!(one, Request::Basic(DiskRequest::Rename { .. })));
        for request in cut {
            ways = walk.cut_short(ways, request, renames);
        }
        let Cutting { asked, complete, .. } = walk;
        let mut process = Images { images: BTreeMap::new(), complete };
        let mut power = process.clone();
        let count = |survivors: &Survivors| survivors.kept.len();
        for Way { mut disk, kept } in ways {
            disk.process_crash();
            let images = disk.images(unread, most);
            power.complete &= images.complete;
            for (state, Survivors { of, kept: later }) in images.images {
                let kept = kept.iter().copied().chain(later.into_iter().map(|place| asked + place)).collect();
                let survivors = Survivors { of: asked + of, kept };
                power.complete &= keep(&mut power.images, state, survivors, most, count);
            }
            let survivors = Survivors { of: asked, kept };
            keep(&mut process.images, disk.state(unread), survivors, usize::MAX, count);
        }
        Ends { process, power }
    }

    /// The distinct states that a power failure now could leave: at most `most` of them.
    ///
    /// # Panics
    /// When files are still open: they end with the life, so the process ends first.
    pub fn images(&self, unread: Unread<'_>, most: usize) -> Images {
        assert!(self.handles.is_empty(), "a life ends before its disk loses power");
        let choices = self.pending_choices();
        let scope = Scope::of(self, unread);
        let places = choices.iter().copied().zip(0_u32..).collect();
        let mut walk =
            Walk { disk: self, scope, places, most, ways: 0, complete: true, contents: BTreeMap::new() };
        let mut images = BTreeMap::new();
        for (names, kept) in walk.names() {
            walk.contents_of(&names, kept, &mut images);
        }
        let of = u32::try_from(choices.len()).expect("a disk has fewer than 2^32 pending changes");
        let images = images.into_iter().map(|(state, kept)| (state, Survivors { of, kept })).collect();
        Images { images, complete: walk.complete }
    }
}

/// The contents that one file could have, and what decides each.
type Contents = BTreeMap<u128, Kept>;

struct Walk<'a> {
    disk: &'a Disk,
    scope: Scope,
    places: BTreeMap<Choice, u32>,
    most: usize,
    ways: usize,
    complete: bool,
    contents: BTreeMap<(u32, u64), Contents>,
}

impl Walk<'_> {
    /// Every distinct way in which the names could survive.
    fn names(&mut self) -> BTreeMap<Names, Kept> {
        let disk = self.disk;
        let mut last_use: BTreeMap<u32, u64> = BTreeMap::new();
        for (operation, change) in &disk.changes {
            for (entry, _) in change.leads().filter(|(entry, _)| self.scope.counting.contains(entry)) {
                last_use.insert(entry, *operation);
            }
        }
        let leads = last_use.keys().map(|entry| (*entry, disk.entries[*entry].base)).collect();
        let first = Names { leads, littered: self.littered(&last_use), whole_up_to: BTreeMap::new() };
        match disk.profile {
            DiskProfile::Strict => self.any_of(first, &last_use),
            DiskProfile::Ordered => self.prefixes(first),
        }
    }

    /// Bare directories in which a name that is deleted unread, and that nothing changes, survives.
    fn littered(&self, changed: &BTreeMap<u32, u64>) -> BTreeSet<u32> {
        let stays = |id: &&u32| {
            let entry = &self.disk.entries[**id];
            let unread = !self.scope.read.contains(*id) && !self.scope.furnished.contains(&entry.directory);
            unread && entry.base.is_some() && !changed.contains_key(*id)
        };
        self.scope.counting.iter().filter(stays).map(|id| self.disk.entries[*id].directory).collect()
    }

    /// Each change survives or not by itself.
    fn any_of(&mut self, first: Names, last_use: &BTreeMap<u32, u64>) -> BTreeMap<Names, Kept> {
        let mut ways = BTreeMap::from([(first, Kept::new())]);
        for (operation, change) in &self.disk.changes {
            if !self.scope.touches(change) {
                continue;
            }
            let mut next = BTreeMap::new();
            for (names, kept) in ways {
                for survives in [false, true] {
                    let (mut names, mut kept) = (names.clone(), kept.clone());
                    if survives {
                        kept.push(self.places[&Choice::Name { operation: *operation }]);
                        names.apply(change);
                    }
                    self.let_go(&mut names, |entry| last_use[entry] == *operation);
                    self.merge(&mut next, names, kept);
                }
            }
            ways = next;
        }
        ways
    }

    /// A name that no change needs any more and that nobody reads: only whether it is there may count.
    fn let_go(&self, names: &mut Names, is_done_with: impl Fn(&u32) -> bool) {
        let over = |entry: &u32| is_done_with(entry) && !self.scope.read.contains(entry);
        let gone: Vec<u32> = names.leads.keys().copied().filter(over).collect();
        for entry in gone {
            let directory = self.disk.entries[entry].directory;
            if names.leads.remove(&entry).flatten().is_some() && !self.scope.furnished.contains(&directory) {
                names.littered.insert(directory);
            }
        }
    }

    /// The journal is written in order: changes survive as a prefix.
    fn prefixes(&mut self, first: Names) -> BTreeMap<Names, Kept> {
        let (mut names, mut kept) = (first, Kept::new());
        let mut ways = BTreeMap::new();
        let mut changes = self.disk.changes.iter();
        loop {
            let mut over = names.clone();
            self.let_go(&mut over, |_| true);
            self.merge(&mut ways, over, kept.clone());
            let Some((operation, change)) = changes.next() else { return ways };
            kept.push(self.places[&Choice::Name { operation: *operation }]);
            names.apply(change);
            if change.over {
                names.whole_up_to.insert(change.inode, *operation);
            }
        }
    }

    /// Of two ways to the same the one with fewer survivors stays. Beyond the bound no further way is taken.
    fn merge<K: Ord>(&mut self, ways: &mut BTreeMap<K, Kept>, to: K, kept: Kept) {
        self.ways += 1;
        let is_enough = self.ways > self.most.saturating_mul(WAYS_AN_IMAGE);
        self.complete &= keep(ways, to, kept, if is_enough { 0 } else { self.most }, Vec::len);
    }

    /// Every distinct state with these names.
    fn contents_of(&mut self, names: &Names, kept: Kept, images: &mut BTreeMap<State, Kept>) {
        let (settled, open) = self.files_of(names);
        let mut ways: BTreeMap<State, Kept> = BTreeMap::from([(settled, kept)]);
        for (inode, paths) in open {
            let whole_up_to = names.whole_up_to.get(&inode).copied().unwrap_or(0);
            let contents = self.contents(inode, whole_up_to);
            let mut next = BTreeMap::new();
            for (state, kept) in ways {
                for (content, keeping) in &contents {
                    let part = |entry: &u32| file_part(&self.disk.entries[*entry].path, *content);
                    let state = paths.iter().fold(state, |state, entry| state.with(part(entry)));
                    self.merge(&mut next, state, kept.iter().chain(keeping).copied().collect());
                }
            }
            ways = next;
        }
        for (state, kept) in ways {
            self.merge(images, state, kept);
        }
    }

    /// What is the same in each state with these names, and the files that are not, by the names that lead to them.
    fn files_of(&mut self, names: &Names) -> (State, BTreeMap<u32, Vec<u32>>) {
        let disk = self.disk;
        let leads = |id: u32| names.leads.get(&id).copied().unwrap_or(disk.entries[id].base);
        let reachable = disk.reachable(&leads);
        let (mut state, mut open, mut furnished) = (State::default(), BTreeMap::new(), BTreeSet::new());
        for id in self.scope.read.clone() {
            let entry = &disk.entries[id];
            let Some(inode) = leads(id).filter(|_| reachable.contains(&entry.directory)) else { continue };
            if entry.path.as_str().is_empty() {
                continue;
            }
            furnished.insert(entry.directory);
            match &disk.inodes[inode].file {
                None => state = state.with(directory_part(&entry.path)),
                Some(content) if content.changes.is_empty() => {
                    let settled = self.contents(inode, 0);
                    let (content, _) = settled.first_key_value().expect("a settled file has one content");
                    state = state.with(file_part(&entry.path, *content));
                }
                Some(_) => open.entry(inode).or_insert_with(Vec::new).push(id),
            }
        }
        for directory in names.littered.difference(&furnished) {
            if reachable.contains(directory) {
                state = state.with(bare_part(disk.path_of(*directory, &leads)));
            }
        }
        (state, open)
    }

    /// The distinct contents of one file.
    fn contents(&mut self, inode: u32, whole_up_to: u64) -> Contents {
        if let Some(known) = self.contents.get(&(inode, whole_up_to)) {
            return known.clone();
        }
        let content = self.disk.content(inode);
        let mut choices = Vec::new();
        content.choices(&mut choices);
        if choices.len() > CONTENT_CHOICES {
            self.complete = false;
            choices.truncate(CONTENT_CHOICES);
        }
        let mut contents = Contents::new();
        for chosen in 0_u32..1 << choices.len() {
            let is_chosen = |place: usize| chosen >> place & 1 == 1;
            let mut choose = |choice| choices.iter().position(|one| *one == choice).is_some_and(is_chosen);
            let platter = content.resolve(whole_up_to, &mut choose, &mut PowerLossReport::default());
            let survivors = choices.iter().enumerate().filter(|(place, _)| is_chosen(*place));
            let kept = survivors.map(|(_, choice)| self.places[choice]).collect();
            keep(&mut contents, platter_content(&platter), kept, usize::MAX, Vec::len);
        }
        self.contents.insert((inode, whole_up_to), contents.clone());
        contents
    }
}

impl Names {
    /// A survivor changes the names, unless it no longer applies.
    fn apply(&mut self, change: &NameChange) {
        if change.applies(|entry| self.leads.get(&entry).copied()) {
            for (entry, leads) in change.leads() {
                self.leads.entry(entry).and_modify(|known| *known = leads);
            }
        }
    }
}

impl Cutting<'_> {
    /// Every way to end one operation more. Ways to one state are merged, unless `renames` says that a name may still
    /// change hands.
    fn cut_short(&mut self, mut ways: Vec<Way>, request: &Request, renames: bool) -> Vec<Way> {
        let Some(Way { disk: first, .. }) = ways.first() else { return ways };
        let choices = first.interruption_choices(request);
        let first_place = self.asked;
        self.asked += choices.len() as u32;
        if !renames && !first.counts(self.unread, request) {
            ways.iter_mut().for_each(|way| way.disk.interrupt(request, &mut |_| false));
            return ways;
        }
        let undecided = choices.len().min(MOST_SECTORS);
        self.complete &= undecided == choices.len();
        let (mut next, mut states) = (Vec::new(), BTreeSet::new());
        for (way, chosen) in
            ways.iter().flat_map(|way| (0_u32..1 << undecided).map(move |chosen| (way, chosen)))
        {
            if next.len() >= MOST_WAYS {
                self.complete = false;
                break;
            }
            let is_chosen = |place: usize| place < undecided && chosen >> place & 1 == 1;
            let mut disk = way.disk.clone();
            disk.interrupt(request, &mut |choice: Choice| {
                choices.iter().position(|asked| *asked == choice).is_some_and(is_chosen)
            });
            let new =
                (0..undecided).filter(|place| is_chosen(*place)).map(|place| first_place + place as u32);
            let kept = way.kept.iter().copied().chain(new).collect();
            if renames || states.insert(disk.state(self.unread)) {
                next.push(Way { disk, kept });
            }
        }
        next
    }
}
