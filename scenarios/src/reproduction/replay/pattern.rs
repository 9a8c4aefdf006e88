//! Parses and matches the values of `--stream` and `--node`.

use groundhog_core::ledger::observer::Subject;
use groundhog_sim::units::NodeId;
use std::fmt;

/// A pattern that matches streams by any of origin, destination and class. `None` matches anything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamPattern {
    origin: Option<NodeId>,
    destination: Option<NodeId>,
    class: Option<String>,
}

impl StreamPattern {
    /// Whether a stream matches the pattern. `lane` is the name of the stream's class.
    pub(super) fn matches(&self, stream: &Subject, lane: &str) -> bool {
        self.origin.is_none_or(|origin| stream.origin == origin)
            && self.destination.is_none_or(|destination| stream.destination == destination)
            && self.class.as_ref().is_none_or(|class| class == lane)
    }

    /// Replaces the class with the only name in `lanes` that starts with it. If there are several or none,
    /// the class stays as it is, and so matches only a lane with exactly that name.
    pub(super) fn expanded(&self, lanes: &[&str]) -> Self {
        let expand = |prefix: &String| {
            let mut candidates = lanes.iter().filter(|lane| lane.starts_with(prefix.as_str()));
            match (candidates.next(), candidates.next()) {
                (Some(lane), None) => (*lane).to_owned(),
                _ => prefix.clone(),
            }
        };
        Self { class: self.class.as_ref().map(expand), ..self.clone() }
    }
}

impl fmt::Display for StreamPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let endpoint = |node: Option<NodeId>| node.map_or("*".to_owned(), |node| format!("n{}", node.0));
        f.write_str(&endpoint(self.origin))?;
        if self.destination.is_some() || self.class.is_none() {
            write!(f, "->{}", endpoint(self.destination))?;
        }
        self.class.as_ref().map_or(Ok(()), |class| write!(f, "/{class}"))
    }
}

/// Parses `ORIGIN/CLASS`, `ORIGIN->DESTINATION/CLASS` or a part of either. An endpoint is `3`, `n3` or `node
/// 3`, and a class is a name or a prefix of one. A trailing `#SEQUENCE`, as in violation messages, is
/// ignored.
pub fn parse_stream_pattern(text: &str) -> Result<StreamPattern, String> {
    let syntax_error = || {
        let form = "expected ORIGIN/CLASS or ORIGIN->DESTINATION/CLASS, such as n3->n1/control";
        format!("{form}; ORIGIN and DESTINATION are nodes")
    };
    let text = text.trim().to_ascii_lowercase();
    let text = text.split('#').next().unwrap_or_default();
    let (endpoints, class) = text.split_once('/').unwrap_or((text, ""));
    let class = Some(class.trim().to_owned()).filter(|class| !class.is_empty());
    // The arrow may be `->`, `=>` or `>`.
    let (origin, destination) = endpoints.split_once('>').unwrap_or((endpoints, ""));
    let origin = origin.trim_end_matches(['-', '=']);
    let parse_endpoint = |word: &str| match word.trim() {
        "" | "*" => Ok(None),
        word => parse_node(word).map(|node| Some(NodeId(node))).map_err(|_| syntax_error()),
    };
    let pattern =
        StreamPattern { origin: parse_endpoint(origin)?, destination: parse_endpoint(destination)?, class };
    let matches_everything = pattern == StreamPattern::default();
    if matches_everything { Err(syntax_error()) } else { Ok(pattern) }
}

/// Parses a node: `3`, `n3`, `node3` or `node 3`.
pub fn parse_node(text: &str) -> Result<u16, String> {
    let text = text.trim().to_ascii_lowercase();
    let digits = text.trim_start_matches("node").trim_start_matches('n').trim_start_matches(['-', ' ']);
    digits.parse().map_err(|_| "expected a node's number, such as 3".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_sim::units::Lane;

    const LANES: [&str; 4] = ["control", "storage", "e2e", "application"];

    #[test]
    fn all_spellings_of_a_stream_are_parsed() {
        let normalise =
            |text: &str| parse_stream_pattern(text).map(|pattern| pattern.expanded(&LANES).to_string());
        for (input, expected) in [
            ("n3->n1/control", "n3->n1/control"),
            ("3->1/control", "n3->n1/control"),
            ("node 3->node 1/control#41", "n3->n1/control"),
            (" N3 => N1 / C ", "n3->n1/control"),
            ("3>1/app", "n3->n1/application"),
            ("3->1/e", "n3->n1/e2e"),
            ("3/storage", "n3/storage"),
            ("3", "n3->*"),
            ("->1", "*->n1"),
            ("/s", "*/storage"),
            ("*->node-7/e2e", "*->n7/e2e"),
        ] {
            assert_eq!(normalise(input).as_deref(), Ok(expected), "{input}");
        }
        for wrong in ["", "/", "->", "alice/control", "70000/e2e", "n/e2e", "3->1->2"] {
            let error = normalise(wrong).expect_err(wrong);
            assert!(error.contains("such as n3->n1/control"), "{wrong}: {error}");
        }
    }

    #[test]
    fn an_ambiguous_class_prefix_is_not_expanded() {
        let lanes = ["mailbox", "mail", "news"];
        for (input, expected) in
            [("/mai", "*/mai"), ("/mail", "*/mail"), ("/mailb", "*/mailbox"), ("/n", "*/news")]
        {
            assert_eq!(parse_stream_pattern(input).expect(input).expanded(&lanes).to_string(), expected);
        }
    }

    #[test]
    fn a_pattern_matches_only_if_all_its_parts_do() {
        let stream = Subject { origin: NodeId(3), destination: NodeId(1), lane: Lane(2) };
        for (input, is_match) in [
            ("3/e2e", true),
            ("3->1", true),
            ("->1", true),
            ("/e2e", true),
            ("1->3/e2e", false),
            ("3/control", false),
            ("3->2/e2e", false),
            ("3/x", false),
            ("3->1/e2es", false),
        ] {
            let pattern = parse_stream_pattern(input).expect(input).expanded(&LANES);
            assert_eq!(pattern.matches(&stream, "e2e"), is_match, "{input}");
        }
    }

    #[test]
    fn fuzz_stream_filters() {
        crate::input::fuzz::check_text(&["n3->n1/control", "node 3 => */app#41"], |text| {
            let Ok(parsed) = parse_stream_pattern(text) else { return false };
            assert!(parse_stream_pattern(&parsed.to_string()) == Ok(parsed));
            true
        });
    }
}
