//! The verdicts that `docs/servers.md` lists for Redis and PostgreSQL.

use super::Project;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::PathBuf;
use std::process::Command;

/// Debian installs the client libraries for this interpreter.
const PYTHON: &str = "/usr/bin/python3";

const DURABLE: &str = "--appendfsync always";
const HORIZON: &str = "--set guarantee.horizon_ms=300000";

fn project() -> Project {
    Project::new()
        .with("redis_replica.py", include_str!("../../../own/exec/redis_replica.py"))
        .with("postgres_replica.py", include_str!("../../../own/exec/postgres_replica.py"))
        .with("postgres_image.sh", include_str!("../../../own/exec/postgres_image.sh"))
}

fn redis(server: &str, replica: &str) -> String {
    format!(
        "--server 'redis-server --bind 127.0.0.1 --port {{port}} --appendonly yes {server}' -- {PYTHON} redis_replica.py \
         {{port}} {replica}"
    )
}

#[test]
#[ignore = "needs strace, redis-server and python3-redis"]
fn redis_gets_its_documented_verdicts_and_repeats() {
    let project = project();
    project.expect(&format!("exec --seeds 2 --check {HORIZON} {}", redis(DURABLE, "")), 0, "PASSED");
    let evicting = format!("{DURABLE} --maxmemory 3mb --maxmemory-policy allkeys-lru");
    for (server, replica, cause) in [
        (DURABLE, "--accept-on-error", "although its connection to the server had failed"),
        ("--appendfsync everysec", "", "was not fsynced before the answer"),
        ("--appendfsync no", "", "was not fsynced before the answer"),
        (DURABLE, "--ttl 60", "look for expiry, eviction"),
        (&evicting, "--value-bytes 100000", "look for expiry, eviction"),
    ] {
        project.expect(&format!("exec --seed 0 --no-shrink {HORIZON} {}", redis(server, replica)), 1, cause);
    }
}

#[test]
#[ignore = "needs strace, redis-server and python3-redis"]
fn a_redis_race_is_shrunk_shown_and_kept_as_a_regression_case() {
    let project = project();
    let racing = redis(DURABLE, "--get-then-set");
    let text = project.expect(&format!("exec --jobs 1 {racing}"), 1, "2 actions, 0 faults, 3 nodes");
    assert!(!text.contains("of 20 seeds"), "{text}");
    let calls: Vec<&str> = text.split(' ').filter(|word| ["GET", "SET"].contains(word)).collect();
    assert_eq!(calls, ["GET", "GET", "SET", "SET"], "{text}");
    let case = "out/exec-server-0/acted-once.json";
    project.expect(&format!("replay {case} {racing}"), 1, "program/acted-once");
    project.expect(&format!("corpus add {case} --reason race --corpus corpus {racing}"), 0, "");
    project.expect(&format!("corpus run --corpus corpus {racing}"), 1, "FAILED");
    project.expect(&format!("corpus run --corpus corpus {}", redis(DURABLE, "")), 0, "PASSED");
}

/// A cluster, and the options that run PostgreSQL on it.
struct Postgres {
    project: Project,
    programs: PathBuf,
    user: &'static str,
}

impl Postgres {
    fn new() -> Self {
        let project = project();
        let versions = std::fs::read_dir("/usr/lib/postgresql").unwrap();
        let programs = versions.map(|version| version.unwrap().path().join("bin")).max().unwrap();
        let is_root = project.path("").metadata().unwrap().uid() == 0;
        std::fs::set_permissions(project.path(""), PermissionsExt::from_mode(0o777)).unwrap();
        let path = format!("PATH={}:/usr/bin:/bin", programs.display());
        let as_user: &[&str] = if is_root { &["/usr/sbin/runuser", "-u", "postgres", "--"] } else { &[] };
        let mut create = Command::new("env");
        create
            .args(as_user)
            .args(["env", &path, "sh", "postgres_image.sh", "cluster"])
            .current_dir(project.path(""));
        assert!(create.status().unwrap().success());
        Self { project, programs, user: if is_root { "--user postgres" } else { "" } }
    }

    fn expect(&self, settings: &str, table: &str, code: i32, expected: &str) {
        let postgres = self.programs.join("postgres");
        let server = format!(
            r#"sh -c "rm -f postmaster.pid; exec {} -D . -p {{port}} {settings}""#,
            postgres.display()
        );
        let user = self.user;
        let line = format!(
            "exec --seed 1 --no-shrink --image cluster {user} --server '{server}' -- {PYTHON} postgres_replica.py {{port}} {table}"
        );
        self.project.expect(&line, code, expected);
    }
}

/// The System V segments whose creator has ended.
fn orphaned_segments() -> Vec<String> {
    let table = std::fs::read_to_string("/proc/sysvipc/shm").unwrap();
    let is_orphan =
        |row: &&str| !PathBuf::from("/proc").join(row.split_whitespace().nth(4).unwrap()).exists();
    table.lines().skip(1).filter(is_orphan).map(str::to_owned).collect()
}

#[test]
#[ignore = "needs strace, Debian's postgresql and python3-psycopg2"]
fn postgres_gets_its_documented_verdicts_and_leaves_no_shared_memory() {
    let before = orphaned_segments();
    let postgres = Postgres::new();
    postgres.expect("", "seen", 0, "PASSED");
    postgres.expect("", "seen_without_key", 1, "a race");
    postgres.expect("-c synchronous_commit=off", "seen", 1, "program/acted-once");
    postgres.expect("", "seen_unlogged", 1, "program/acted-once");
    assert_eq!(orphaned_segments(), before);
}
