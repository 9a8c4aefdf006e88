//! The example replicas for Redis, PostgreSQL and MariaDB get the verdicts that `docs/exec.md` lists, with the real
//! servers under `groundhog exec --server`.

use super::Project;
use super::shared_server::{self, OUTAGE, STALL};
use crate::common::exit;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::PathBuf;
use std::process::Command;

/// Debian installs the client libraries for this interpreter.
const PYTHON: &str = "/usr/bin/python3";

/// Makes Redis fsync each write before it replies.
const DURABLE: &str = "--appendfsync always";
/// Limits the guarantee to 300 s, which the replica's default TTL covers.
const HORIZON: &str = "--set guarantee.horizon_ms=300000";

fn project() -> Project {
    shared_server::project()
        .with_file("ioredis_replica.js", include_str!("ioredis_replica.js"))
        .with_file("redis_replica.py", include_str!("../../../own/exec/redis_replica.py"))
        .with_file("postgres_replica.py", include_str!("../../../own/exec/postgres_replica.py"))
        .with_file("postgres_image.sh", include_str!("../../../own/exec/postgres_image.sh"))
}

/// The end of a command line that runs Redis and its replicas with these additional options.
fn redis(server_options: &str, replica_options: &str) -> String {
    format!(
        "--server 'redis-server --bind 127.0.0.1 --port {{port}} --appendonly yes {server_options}' -- {PYTHON} redis_replica.py \
         {{port}} {replica_options}"
    )
}

#[test]
#[ignore = "needs strace, redis-server and python3-redis"]
fn a_race_after_a_stall_is_not_blamed_on_the_stall() {
    // In this seed, only a message of a drill meets a race.
    let races = "--set 'server.races={choices=[0,1]}'";
    let line = format!("{STALL} {OUTAGE} {races} {}", redis(DURABLE, "--get-then-set"));
    let text = project().assert_run(&line, exit::FAILED, "look for a race");
    assert!(!text.contains("cut off"), "{text}");
}

#[test]
#[ignore = "needs strace, redis-server and python3-redis"]
fn redis_gets_its_documented_verdicts_and_repeats() {
    let project = project();
    // The durable setting passes the seed that exposes the others.
    project.assert_run(
        &format!("exec --seed 0 --check {HORIZON} {}", redis(DURABLE, "")),
        exit::SUCCESS,
        "PASSED",
    );
    let evicting = format!("{DURABLE} --maxmemory 3mb --maxmemory-policy allkeys-lru");
    for (server_options, replica_options, cause) in [
        (DURABLE, "--accept-on-error", "although its connection to the server had failed"),
        ("--appendfsync everysec", "", "was not fsynced before the answer"),
        ("--appendfsync no", "", "was not fsynced before the answer"),
        (DURABLE, "--ttl 60", "look for expiry, eviction"),
        (&evicting, "--value-bytes 100000", "look for expiry, eviction"),
    ] {
        project.assert_run(
            &format!("exec --seed 0 --no-shrink {HORIZON} {}", redis(server_options, replica_options)),
            exit::FAILED,
            cause,
        );
    }
}

#[test]
#[ignore = "needs strace, redis-server and python3-redis"]
fn a_redis_race_is_shrunk_shown_and_kept_as_a_regression_case() {
    let project = project();
    let racing = redis(DURABLE, "--get-then-set");
    let text =
        project.assert_run(&format!("exec --jobs 1 {racing}"), exit::FAILED, "2 actions, 0 faults, 3 nodes");
    assert!(!text.contains("of 20 seeds"), "{text}");
    // The sequence diagram shows both reads before either write.
    let calls: Vec<&str> = text.split([' ', '-']).filter(|word| ["GET", "SET"].contains(word)).collect();
    assert_eq!(calls, ["GET", "GET", "SET", "SET"], "{text}");

    // As a regression case, it fails for the racing replica and passes for the correct one.
    let case = "out/exec-server-0/acted-once.json";
    project.assert_run(&format!("replay {case} {racing}"), exit::FAILED, "program/acted-once");
    project.assert_run(
        &format!("corpus add {case} --reason race --corpus corpus {racing}"),
        exit::SUCCESS,
        "",
    );
    project.assert_run(&format!("corpus run --corpus corpus {racing}"), exit::FAILED, "FAILED");
    project.assert_run(
        &format!("corpus run --corpus corpus {}", redis(DURABLE, "")),
        exit::SUCCESS,
        "PASSED",
    );
}

#[test]
#[ignore = "needs strace, redis-server, and ioredis on NODE_PATH"]
fn a_default_ioredis_client_reaches_its_error_handler() {
    let project = project();
    let client = "--server 'redis-server --bind 127.0.0.1 --port {port}' -- node ioredis_replica.js {port}";
    let run = format!("{STALL} {OUTAGE} --no-shrink {client}");
    project.assert_run(
        &format!("{run} accepts-on-error"),
        exit::FAILED,
        "its connection to the server had failed",
    );
    project.assert_run(&run, exit::SUCCESS, "PASSED");
}

#[test]
#[ignore = "needs strace, redis-server, and ioredis on NODE_PATH"]
fn a_copy_after_each_call_finds_a_lock_that_is_released_early() {
    let client = "--server 'redis-server --bind 127.0.0.1 --port {port}' -- node ioredis_replica.js {port}";
    let races = "--set server.races=4 --set load.after_quiesce_bursts=2 --set server.stall_ms=0";
    let line = format!("{STALL} --seed 0 --no-shrink {races} {client} unlocks-early");
    project().assert_run(&line, exit::FAILED, "look for a race");
}

/// A project with a new database cluster, and the options that run PostgreSQL on it.
struct Postgres {
    project: Project,
    /// The programs of the installed PostgreSQL.
    bin_folder: PathBuf,
    /// PostgreSQL refuses to run as root, so this is `--user postgres` for root and empty otherwise.
    user_option: &'static str,
}

impl Postgres {
    fn new() -> Self {
        let project = project();
        let versions = std::fs::read_dir("/usr/lib/postgresql").unwrap();
        let bin_folder = versions.map(|version| version.unwrap().path().join("bin")).max().unwrap();
        let is_root = project.path("").metadata().unwrap().uid() == 0;
        std::fs::set_permissions(project.path(""), PermissionsExt::from_mode(0o777)).unwrap();
        let path = format!("PATH={}:/usr/bin:/bin", bin_folder.display());
        let as_user: &[&str] = if is_root { &["/usr/sbin/runuser", "-u", "postgres", "--"] } else { &[] };
        let mut create = Command::new("env");
        create
            .args(as_user)
            .args(["env", &path, "sh", "postgres_image.sh", "cluster"])
            .current_dir(project.path(""));
        assert!(create.status().unwrap().success());
        Self { project, bin_folder, user_option: if is_root { "--user postgres" } else { "" } }
    }

    /// Runs replicas that record ids in `table`, on a server with these `settings`, and asserts the result.
    fn assert_run(&self, settings: &str, table: &str, code: i32, expected: &str) {
        let postgres = self.bin_folder.join("postgres");
        let server = format!(
            r#"sh -c "rm -f postmaster.pid; exec {} -D . -p {{port}} {settings}""#,
            postgres.display()
        );
        let user_option = self.user_option;
        let line = format!(
            "exec --seed 1 --no-shrink --image cluster {user_option} --server '{server}' -- {PYTHON} postgres_replica.py {{port}} {table}"
        );
        self.project.assert_run(&line, code, expected);
    }
}

/// The System V shared memory segments whose creator has ended.
fn orphaned_segments() -> Vec<String> {
    let table = std::fs::read_to_string("/proc/sysvipc/shm").unwrap();
    const CREATOR_PID_COLUMN: usize = 4;
    let is_orphan = |row: &&str| {
        let creator_pid = row.split_whitespace().nth(CREATOR_PID_COLUMN).unwrap();
        !PathBuf::from("/proc").join(creator_pid).exists()
    };
    table.lines().skip(1).filter(is_orphan).map(str::to_owned).collect()
}

#[test]
#[ignore = "needs strace, Debian's postgresql and python3-psycopg2"]
fn postgres_gets_its_documented_verdicts_and_leaves_no_shared_memory() {
    let before = orphaned_segments();
    let postgres = Postgres::new();
    postgres.assert_run("", "seen", exit::SUCCESS, "PASSED");
    postgres.assert_run("", "seen_without_key", exit::FAILED, "a race");
    postgres.assert_run("-c synchronous_commit=off", "seen", exit::FAILED, "program/acted-once");
    postgres.assert_run("", "seen_unlogged", exit::FAILED, "program/acted-once");
    assert_eq!(orphaned_segments(), before);
}

#[test]
#[ignore = "exhaustive: takes half a minute; needs strace, Debian's mariadb-server and python3-pymysql"]
fn exhaustive_mariadb_gets_its_documented_verdicts() {
    let project = Project::new()
        .with_file("mariadb_replica.py", include_str!("../../../own/exec/mariadb_replica.py"))
        .with_file("mariadb_image.sh", include_str!("../../../own/exec/mariadb_image.sh"));
    let mut create = Command::new("sh");
    create
        .args(["mariadb_image.sh", "data"])
        .env("PATH", "/usr/sbin:/usr/bin:/bin")
        .current_dir(project.path(""));
    assert!(create.status().unwrap().success());
    for (flush_at_commit, code, expected) in
        [(1, exit::SUCCESS, "PASSED"), (2, exit::FAILED, "program/acted-once")]
    {
        let server = format!(
            r#"sh -c "exec /usr/sbin/mariadbd --defaults-file=my.cnf --datadir=$PWD --port={{port}} --innodb-flush-log-at-trx-commit={flush_at_commit}""#
        );
        let line = format!(
            "exec --seed 1 --no-shrink --image data --server '{server}' -- {PYTHON} mariadb_replica.py {{port}}"
        );
        project.assert_run(&line, code, expected);
    }
}
