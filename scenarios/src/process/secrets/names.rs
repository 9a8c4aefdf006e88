//! Decides from the name of an option or a variable whether its value is a secret.

/// A word with one of these endings names a password, as in `PGPASSWORD`.
const PASSWORD_ENDINGS: &str = "PASSWORD PASSWD PASSPHRASE REQUIREPASS MASTERAUTH";

/// A word with one of these endings names another secret.
const SECRET_ENDINGS: &str = "SECRET TOKEN CREDENTIAL AUTHORIZATION APIKEY SECRETKEY ACCESSKEY PRIVATEKEY";

/// These also end harmless words, so they must be a whole word.
const PASSWORD_WORDS: &str = "PASS PW PWD";
const SECRET_WORDS: &str = "AUTH KEY PAT JWT";

/// Before the word for a secret, these make a name harmless, as in `--no-auth`.
const HARMLESS_BEFORE: &str = "NO MAX MIN NUM";

/// The kinds of key that are no secret, as in `--idempotency-key`.
const HARMLESS_KEYS: &str = "IDEMPOTENCY DEDUP CACHE PRIMARY PARTITION ROUTING FOREIGN SORT";

/// After the word for a secret, these name one of its properties, as in `TOKEN_TTL`. Any other word may only tell
/// secrets apart, as in `STRIPE_KEY_LIVE`.
const PROPERTIES: &str = "AGE ALG ALGORITHM AUDIENCE BACKEND BIT BUCKET BYTE CACHE CAPACITY CLAIM COLUMN COUNT DB DIR \
    ENABLED ENCODING ENDPOINT ENV EXPIRY FIELD FILE FORMAT HEADER HOST ID INTERVAL ISSUER LEN LENGTH LIFETIME LIMIT \
    MECHANISM METHOD MODE NAME PARAM PATH PATTERN POLICY PORT PREFIX PROVIDER REQUIRED SCHEME SCOPE SERIALIZER SIZE \
    SOURCE STDIN STORE STRATEGY SUFFIX TABLE TIMEOUT TTL TYPE URI URL USER USERNAME VERSION WINDOW";

/// A value of at most this length is a setting if it is a word or a number, as in `--auth basic`.
const SHORT_WORD_LENGTH: usize = 6;

/// A value of at most this length is always a setting, as in `--key v2`.
const TINY_WORD_LENGTH: usize = 3;

/// The longer words that switch something on or off.
const SWITCHES: &str = "ENABLED DISABLED REQUIRED OPTIONAL DEFAULT";

/// A name whose value can be a secret.
pub struct SecretName {
    /// The environment variable that replaces the value in a printed command.
    pub variable: String,
    is_password: bool,
}

pub fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || "_-.".contains(character)
}

impl SecretName {
    pub fn parse(name: &str) -> Option<Self> {
        if !name.chars().all(is_name_character) {
            return None;
        }
        let name = name.trim_start_matches(|first: char| !first.is_ascii_alphabetic());
        let words = words(name);
        let index = words.iter().rposition(|word| {
            ends_with_any(word, PASSWORD_ENDINGS)
                || ends_with_any(word, SECRET_ENDINGS)
                || is_any(word, PASSWORD_WORDS)
                || is_any(word, SECRET_WORDS)
        })?;
        let word = &words[index];
        let later_words = &words[index + 1..];
        let is_harmless = words[..index].last().is_some_and(|before| {
            is_any(before, HARMLESS_BEFORE) || (is_any(word, "KEY") && is_any(before, HARMLESS_KEYS))
        });
        if is_harmless || later_words.iter().any(|later| is_any(later, PROPERTIES)) {
            return None;
        }
        let is_password =
            ends_with_any(word, PASSWORD_ENDINGS) || (is_any(word, PASSWORD_WORDS) && later_words.is_empty());
        let variable = match name.replace(['-', '.'], "_").to_ascii_uppercase() {
            // A shell sets this variable itself.
            variable if variable == "PWD" => "PASSWORD".to_owned(),
            variable => variable,
        };
        Some(Self { variable, is_password })
    }

    /// The password of a user of this kind of server.
    pub fn password_of(server: &str) -> Option<Self> {
        Self::parse(&format!("{server}_PASSWORD"))
    }

    /// Hiding a flag or a short word would garble logs, and make a stored command depend on the environment.
    pub fn hides(&self, value: &str) -> bool {
        self.is_password || !is_setting(value)
    }
}

fn is_setting(value: &str) -> bool {
    let is_flag =
        value.starts_with('-') && value.chars().all(|next| next.is_ascii_lowercase() || next == '-');
    let is_word = value.chars().all(char::is_alphabetic) || value.chars().all(|next| next.is_ascii_digit());
    is_flag
        || value.len() <= TINY_WORD_LENGTH
        || (is_word && value.len() <= SHORT_WORD_LENGTH)
        || is_any(&value.to_ascii_uppercase(), SWITCHES)
}

/// The words of a name in upper case. Digits and the capitals of `camelCase` separate them too.
fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lower_case = false;
    for character in name.chars() {
        if follows_lower_case && character.is_ascii_uppercase() {
            spaced.push(' ');
        }
        spaced.push(if character.is_ascii_alphabetic() { character.to_ascii_uppercase() } else { ' ' });
        follows_lower_case = character.is_ascii_lowercase();
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

/// Whether the word is in the list, in the singular or the plural.
fn is_any(word: &str, list: &str) -> bool {
    list.split(' ').any(|listed| matches!(word.strip_prefix(listed), Some("" | "S")))
}

fn ends_with_any(word: &str, endings: &str) -> bool {
    let singular = word.strip_suffix('S').unwrap_or(word);
    endings.split(' ').any(|ending| word.ends_with(ending) || singular.ends_with(ending))
}
