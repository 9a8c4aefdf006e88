//! Numbers outgoing packets and remembers each sender's highest number in redb.
//!
//! Usage: `redb-counters [immediate|none]`. The argument is the durability of a commit; only `immediate` is safe.

use redb::{Database, Durability, ReadableTable, TableDefinition};
use serde_json::{Value, json};
use std::fs::{self, File};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const COUNTERS: TableDefinition<&str, u64> = TableDefinition::new("counters");

/// Creates the database under another name first, so that a crash cannot leave a half-initialised file.
fn open() -> Result<Database> {
    if !fs::exists("counters.redb")? {
        File::create("counters.new")?;
        drop(Database::create("counters.new")?);
        fs::rename("counters.new", "counters.redb")?;
    }
    // redb does not fsync the directory.
    File::open(".")?.sync_all()?;
    Ok(Database::open("counters.redb")?)
}

/// Stores and returns the counter's next value, unless that would not increase it.
fn advance(
    db: &Database,
    durability: Durability,
    key: &str,
    next: impl Fn(u64) -> u64,
) -> Result<Option<u64>> {
    let mut transaction = db.begin_write()?;
    transaction.set_durability(durability)?;
    let old = transaction.open_table(COUNTERS)?.get(key)?.map_or(0, |value| value.value());
    let new = next(old);
    if new <= old {
        return Ok(None);
    }
    transaction.open_table(COUNTERS)?.insert(key, new)?;
    transaction.commit()?;
    Ok(Some(new))
}

fn main() -> Result<()> {
    let durability = match std::env::args().nth(1).as_deref() {
        None | Some("immediate") => Durability::Immediate,
        Some("none") => Durability::None,
        Some(other) => return Err(format!("unknown durability: {other}").into()),
    };
    let db = open()?;
    for line in std::io::stdin().lines() {
        let request: Value = serde_json::from_str(&line?)?;
        let answer = match request["do"].as_str() {
            Some("open") => json!({"ready": true, "sends": true}),
            Some("send") => json!({"number": advance(&db, durability, "sent", |old| old + 1)?}),
            _ => {
                let number = request["number"].as_u64().ok_or("the packet has no number")?;
                match advance(&db, durability, &format!("from {}", request["from"]), |_| number)? {
                    Some(_) => json!({"verdict": "accept"}),
                    None => json!({"verdict": "refuse", "reason": "not-newer"}),
                }
            }
        };
        println!("{answer}");
    }
    Ok(())
}
