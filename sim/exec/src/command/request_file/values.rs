//! Lists the values of a request file that must not be quoted. Any of them can be a secret, whatever its name.

use super::placeholders::found_in;
use super::{Acted, RequestFile};
use groundhog_core::secrets::MIN_UNIQUE_BYTES;

/// Separates the values of a template, including its placeholders, from their surroundings.
fn is_separator(character: char) -> bool {
    character.is_whitespace() || "\"'`,;&?<>[]{}".contains(character)
}

impl RequestFile {
    /// The key of the signature, and the text of the request's values and of the assignments in `acted.command`.
    pub(crate) fn hidden_values(&self) -> Vec<String> {
        let (path, query) = self.request.path.split_once('?').unwrap_or((&self.request.path, ""));
        let mut values = Vec::from_iter(path.split('/').chain(assigned_values(query)));
        for (name, value) in &self.headers {
            // Groundhog would send such a type itself.
            if !name.0.eq_ignore_ascii_case("content-type") {
                values.push(&value.0);
            }
        }
        values.extend(body_values(&self.body.0));
        values.extend(self.signature.iter().map(|signature| signature.of.as_str()));
        if let Acted::Command(words) = &self.acted {
            values.extend(words.iter().filter_map(|word| Some(word.split_once('=')?.1)));
        }
        let mut hidden = Vec::from_iter(values.into_iter().flat_map(literal_parts));
        // Hiding a short value, such as `paid` or `true`, would garble the words of other text.
        hidden.retain(|value| value.len() >= MIN_UNIQUE_BYTES);
        hidden.extend(self.signature.iter().flat_map(|signature| signature.key_texts.iter().cloned()));
        hidden
    }
}

/// The values of a query or a form.
fn assigned_values(fields: &str) -> impl Iterator<Item = &str> {
    fields.split('&').map(|field| field.split_once('=').map_or(field, |(_, value)| value))
}

/// The strings of a body in JSON without its names, or else the values of a form or any other text.
fn body_values(body: &str) -> Vec<&str> {
    if !body.trim_start().starts_with(['{', '[']) || !body.contains('"') {
        return assigned_values(body).collect();
    }
    // A placeholder can stand for a number, so the template is not valid JSON.
    let pieces = Vec::from_iter(body.split('"'));
    let is_name = |index: usize| pieces.get(index + 1).is_some_and(|next| next.trim_start().starts_with(':'));
    (0..pieces.len()).filter(|index| !is_name(*index)).map(|index| pieces[index]).collect()
}

/// The text between the placeholders of a value, and each word of it, such as the token after `Bearer`.
fn literal_parts(value: &str) -> Vec<String> {
    let spaced = found_in(value).fold(value.to_owned(), |text, placeholder| text.replace(placeholder, "\n"));
    let words = spaced.split(is_separator);
    let assigned = words.clone().filter_map(|word| Some(word.split_once('=')?.1));
    let whole = spaced.lines().filter(|text| !text.starts_with(is_separator) && !text.starts_with(':'));
    whole.chain(words).chain(assigned).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_hidden_and_names_are_not() {
        let file = RequestFile::parse(
            r#"request = "POST /hook/in-the-path?parameter=in-the-query"
            headers = { Authorization = "Bearer in-a-header", Cookie = "session=in-a-cookie; a=b", Sig = "{signature}" }
            body = '{"long_name": "in the body", "event": "before-an-id{id}", "at": {stamp_s}, "state": "paid"}'
            acted = { command = "env PGPASSWORD=in-a-command cat long-file-name" }
            signature = { hmac = "sha1", key_base64 = "whsec_a2V5", of = "{body}", encoding = "hex" }"#,
        );
        let hidden = file.unwrap().hidden_values();
        let is_hidden = |text: &str| hidden.iter().any(|value| value == text);
        for value in
            ["in-the-path", "in-the-query", "in-a-header", "in-a-cookie", "in the body", "before-an-id"]
        {
            assert!(is_hidden(value), "{value} in {hidden:?}");
        }
        assert!(["in-a-command", "whsec_a2V5", "a2V5", "key"].into_iter().all(is_hidden), "{hidden:?}");
        assert!(!["hook", "parameter", "long_name", "paid", "long-file-name"].into_iter().any(is_hidden));
    }
}
