//! The logs of known servers. Their layouts take precedence over a guess from names, which would mistake a
//! response's size for the request's, or a running counter for a count.
//!
//! A client chooses its path, user agent and user name, so nothing here depends on their content.

use super::columns::Field;
use super::times;
use crate::input::logs::mapping::{self, Pairs};
use crate::input::logs::spellings;
use crate::input::logs::table::words;

/// The columns in which a server logs a request.
pub struct Server {
    pub name: &'static str,
    /// The names that all its requests have, and that identify it.
    pub marks: &'static [&'static str],
    /// The columns of each field, best first. Other fields are not read.
    pub fields: &'static [(Field, &'static [&'static str])],
    /// Who logs the end of a request in this format, if anyone does.
    pub logs_end: Option<&'static str>,
}

impl Server {
    pub fn has_logged(&self, record: &Pairs) -> bool {
        self.marks.iter().all(|mark| mapping::exists(mark, record))
    }

    pub fn columns_of(&self, field: Field) -> &'static [&'static str] {
        self.fields.iter().find(|(known, _)| *known == field).map_or(&[], |(_, columns)| columns)
    }

    pub fn columns<'c>(&self) -> impl Iterator<Item = &'c str> {
        self.fields.iter().flat_map(|(_, columns)| columns.iter().map(|column| &**column))
    }
}

/// A format without names.
pub struct LineFormat {
    pub server: Server,
    /// Returns the values of [`Server::marks`].
    pub split: fn(&str) -> Option<Vec<&str>>,
}

/// In the order in which they are tried.
pub static LINE_FORMATS: [LineFormat; 3] = [
    LineFormat {
        server: Server {
            name: "an AWS load balancer",
            marks: &["time", "client", "received_bytes"],
            fields: &[
                (Field::Time, &["time"]),
                (Field::Sender, &["client"]),
                (Field::Size, &["received_bytes"]),
            ],
            logs_end: None,
        },
        split: load_balancer_values,
    },
    LineFormat {
        server: Server {
            name: "HAProxy",
            marks: &["client_ip", "accept_date"],
            fields: &[(Field::Time, &["accept_date"]), (Field::Sender, &["client_ip"])],
            logs_end: None,
        },
        split: haproxy_values,
    },
    LineFormat {
        server: Server {
            name: "nginx or Apache",
            marks: &["remote_addr", "remote_user", "time_local"],
            fields: &[(Field::Time, &["time_local"]), (Field::Sender, &["remote_addr"])],
            logs_end: Some("nginx"),
        },
        split: access_log_values,
    },
];

/// The servers that write JSON or logfmt.
pub static RECORD_SERVERS: [Server; 2] = [
    Server {
        name: "Caddy",
        // Its error log has the request too, but no size.
        marks: &["ts", "request.method", "size"],
        fields: &[
            (Field::Time, &["ts"]),
            (Field::Sender, &["request.client_ip", "request.remote_ip", "request.remote_addr"]),
            (Field::Size, &["bytes_read"]),
        ],
        logs_end: Some("Caddy"),
    },
    Server {
        name: "Traefik",
        marks: &["RequestMethod", "DownstreamStatus"],
        fields: &[
            (Field::Time, &["StartUTC", "StartLocal", "time"]),
            (Field::Sender, &["ClientHost", "ClientAddr"]),
            (Field::Size, &["RequestContentSize"]),
        ],
        logs_end: None,
    },
];

/// A table whose header is a `#Fields:` directive.
pub static W3C: Server = Server {
    name: "IIS, CloudFront or another W3C server",
    marks: &[],
    fields: &[
        (Field::Time, &["time", "timestamp"]),
        (Field::Date, &["date"]),
        (Field::Sender, &["c-ip"]),
        (Field::Size, &["cs-bytes"]),
    ],
    logs_end: Some("This format"),
};

/// The columns of servers in which a port follows the address. Each connection has another one.
pub const WITH_PORT: [&str; 2] = ["request.remote_addr", "ClientAddr"];

/// The columns that nginx fills when a request ends, in a format of the user's own.
pub const NGINX_TIMES: [&str; 3] = ["time_local", "time_iso8601", "msec"];

pub fn without_port(address: &str) -> Option<&str> {
    let (host, port) = address.rsplit_once(':')?;
    (!port.is_empty() && spellings::is_digits(port)).then_some(host)
}

/// Reads a line of an application, network or classic load balancer.
fn load_balancer_values(line: &str) -> Option<Vec<&str>> {
    let words = words(line);
    let is_time = |word: &str| word.ends_with('Z') && word.contains('T');
    // The indices of the time, the client and the received bytes.
    let (time, client, bytes) = match *words.first()? {
        "http" | "https" | "h2" | "grpcs" | "ws" | "wss" => {
            // The first time is that of the response. Old logs lack the one of the request.
            const REQUEST_CREATION_TIME: usize = 21;
            let has_creation_time = words.get(REQUEST_CREATION_TIME).is_some_and(|word| is_time(word));
            (if has_creation_time { REQUEST_CREATION_TIME } else { 1 }, 3, 10)
        }
        "tls" => (2, 5, 9),
        first if is_time(first) => (0, 2, 9),
        _ => return None,
    };
    let bytes = words.get(bytes).filter(|bytes| spellings::is_digits(bytes))?;
    Some(vec![words[time], without_port(words[client])?, bytes])
}

/// Reads `ADDRESS:PORT [TIME] FRONTEND ...` after any prefix of syslog, as `option httplog` and `option tcplog`
/// write it.
fn haproxy_values(line: &str) -> Option<Vec<&str>> {
    let before_request = line.split('"').next()?;
    before_request.match_indices(" [").find_map(|(index, _)| {
        let (time, _) = before_request[index..].trim_start().split_once(']')?;
        let address = without_port(before_request[..index].rsplit(' ').next()?)?;
        time.contains('/').then(|| vec![address, &time[1..]])
    })
}

/// Reads `ADDRESS IDENTITY USER [TIME] "REQUEST" ...`. Apache can put the virtual host before the address.
fn access_log_values(line: &str) -> Option<Vec<&str>> {
    // A user's name can have spaces and brackets, but its quotes are escaped. So the time is the last one
    // before the request.
    let head = &line[..request_start(line)];
    let bracketed = head.rmatch_indices(" [").filter_map(|(index, opening)| {
        let (time, _) = head[index + opening.len()..].split_once(']')?;
        Some((&head[..index], time))
    });
    let bracketed = Vec::from_iter(bracketed);
    let (before, time) = match bracketed[..] {
        [only] => only,
        _ => *bracketed.iter().find(|(_, time)| time.contains(':') && times::parse(time, None).is_ok())?,
    };
    // Without a colon, it is the level or the process of another kind of line.
    if !time.contains(':') {
        return None;
    }
    // The identity is nearly always absent.
    // Otherwise only a host shows that these words are not the prefix of another format.
    let is_host = |word: &str| word.contains(['.', ':']) || word == "localhost";
    let with_identity = || before.split_once(' ').filter(|(host, _)| is_host(host));
    let (hosts, user) = before.split_once(" - ").or_else(with_identity)?;
    Some(vec![hosts.rsplit(' ').next()?, user, time])
}

/// The first quote that is not escaped and follows a closing bracket, or the end of the line.
fn request_start(line: &str) -> usize {
    let after_bracket = line.find(']').unwrap_or(line.len());
    let mut quotes = line.match_indices('"').map(|(index, _)| index);
    quotes.find(|index| *index > after_bracket && !line[..*index].ends_with('\\')).unwrap_or(line.len())
}
