use super::find;
use crate::process::invocation::without_secrets;
use rand::SeedableRng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::process::Command;

#[test]
fn secrets_are_found_in_every_usual_form_and_nowhere_else() {
    for (line, expected) in [
        ("-- env 'TOKEN=a1 b' PGPASSWORD=é STRIPE_KEY_2=c123", "TOKEN=a1 b,PGPASSWORD=é,STRIPE_KEY_2=c123"),
        ("-- app --api-key a123 --clientSecret=b123 --token --verbose", "API_KEY=a123,CLIENTSECRET=b123"),
        ("-- app redis://:a@h:1,redis://u:b@h/0", "REDIS_PASSWORD=a,REDIS_PASSWORD_2=b"),
        ("-- app amqp://u:a@b@h pg://u:c/d@h", "AMQP_PASSWORD=a@b,PG_PASSWORD=c/d"),
        ("-- app 'pg://h:{port}/d?password=a&x=1' 'host=h password=a user=u'", "PASSWORD=a,PASSWORD=a"),
        (r#"--server 'redis --requirepass "a b" --port {port}' -- app"#, "REQUIREPASS=a b"),
        ("-- sh -c 'TOKEN=a123 SECRET=$SECRET exec app --pass b; true'", "TOKEN=a123,PASS=b"),
        (r#"-- app '{"secret": "a123"}' 'Authorization: Bearer b123'"#, "SECRET=a123,AUTHORIZATION=b123"),
        ("-- env APP_SECRET_V2=a123 APP_KEYS=b123,c", "APP_SECRET_V2=a123,APP_KEYS=b123,c"),
        ("-- app --signingKeyOld a123 --password -v", "SIGNINGKEYOLD=a123,PASSWORD=-v"),
        ("-- app 'Uid=u;Pwd=a b;X=1' 'Uid=u;PWD={c;d}'", "PASSWORD=a b,PASSWORD_2=c;d"),
        ("-- env 'DSN=u:a@b@tcp(db)/d' app u:c@db:5432", "DB_PASSWORD=a@b,DB_PASSWORD_2=c"),
        (
            "-- env GH_PAT=a123 app https://ghp_0123456789abc@h/r",
            "GH_PAT=a123,HTTPS_PASSWORD=ghp_0123456789abc",
        ),
        ("-- app http://sk_test_012345678:@h", "HTTP_PASSWORD=sk_test_012345678"),
        ("-- app pg://a_very_long_user_name:a@h", "PG_PASSWORD=a"),
        ("-- app 'x password=$ecret'", "PASSWORD=$ecret"),
        (r#"-- bash -euc "PASS='\$a' KEY=b123\$(cat f --token c123)""#, "PASS=$a,KEY=b123,TOKEN=c123"),
        ("-- app --no-auth a123 --idempotency-key a123 --bypass a123 --key Cargo.toml TOKEN=", ""),
        ("-- env TOKEN_TTL=3600s MAX_KEYS=10000000 PWD=/ app --auth -v --key id --auth disabled", ""),
        (r#"--server "sh -c 'redis --requirepass \$pw'" -- app image:1@sha256:12ab"#, ""),
        ("--reason token=a123 -- app http://h:80/a@b pg://user@h:{port}/d", ""),
    ] {
        let found = find(&shlex::split(line).unwrap());
        let found =
            Vec::from_iter(found.iter().map(|secret| format!("{}={}", secret.variable, secret.value)));
        assert_eq!(found.join(","), expected, "{line}");
    }
}

/// Words that have a secret in place of `%`.
const WITH_SECRET: [&str; 8] = [
    "--token=%",
    "WEBHOOK_SECRET_OLD=%",
    "STRIPE_KEY_LIVE=%",
    "APP_KEYS=%",
    "Pwd=%",
    "redis://:%@db",
    "user:%@tcp(db)/x",
    "Uid=u;Pwd=%;X=1",
];
const SECRETS: [&str; 4] = ["hunter2", "sk_live_4eC39", "é+pa/ss=1", "c0rrect.horse"];
const HARMLESS: [&str; 12] = [
    "--auth -v",
    "--key id",
    "REQUIRE_AUTH=1",
    "--token true",
    "''",
    "\"it's\"",
    "'a b'",
    "*",
    "'$HOME'",
    "é",
    "\\\\",
    "-x",
];
const IN_SCRIPTS: [&str; 7] = [
    "TOKEN=$(cat file)",
    "SECRET=`cat file`",
    "PASSWORD=\"$(cat 'a b')\"",
    "KEY=$key1",
    "PASS=${PASS:?}",
    "--password \"$1\"",
    "redis://:$pw@db",
];

#[test]
fn a_stored_command_gives_its_program_the_same_arguments() {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    for _ in 0..100 {
        let mut pick = |choices: &[&'static str]| *choices.choose(&mut random).unwrap();
        let with_secret = pick(&WITH_SECRET).replace('%', pick(&SECRETS));
        let script = format!("{} {} app {}", pick(&IN_SCRIPTS), with_secret, pick(&HARMLESS));
        let mut arguments = vec!["--".to_owned(), "env".to_owned()];
        arguments.push(pick(&WITH_SECRET).replace('%', pick(&SECRETS)));
        arguments.extend(shlex::split(pick(&HARMLESS)).unwrap());
        arguments.extend(["sh".to_owned(), "-c".to_owned(), script]);

        let stored = without_secrets(&arguments).join(" ");
        assert!(!SECRETS.iter().any(|secret| stored.contains(secret)), "{stored}");
        // A user exports the real secrets, and nothing else.
        let exported = find(&arguments).into_iter().filter(|secret| SECRETS.contains(&secret.value.as_str()));
        let output = Command::new("/bin/sh")
            .args(["-c", &format!(r"printf '%s\0' {stored}")])
            .env_clear()
            .envs(exported.map(|secret| (secret.variable, secret.value)))
            .output()
            .unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), arguments.join("\0") + "\0", "{stored}");
    }
}
