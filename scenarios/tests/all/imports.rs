//! The top-level modules of a crate import each other without cycles. Test code is exempt.
//!
//! The tests tokenize a crate's sources, collect every path that starts with `crate` or `super`, and build a
//! graph of the top-level modules from them.

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// The imports that may close a cycle, because the simulator calls back into a protection through them. Each
/// is the importing module and the item.
const CALLBACKS: &[(&str, &str)] =
    &[("plan", "protection::Protected"), ("world", "protection::Protected"), ("world", "protection::Setup")];

/// One path that a module mentions. Both fields are segments of a path from the crate root.
struct Import {
    module: Vec<String>,
    item: Vec<String>,
}

/// Maps an importing top-level module, then an imported one, to a description of one such import.
type Graph = BTreeMap<String, BTreeMap<String, String>>;

fn is_punct(token: &TokenTree, expected: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == expected)
}

/// Whether `token` is the `;` or `{ ... }` that ends an item.
fn ends_item(token: &TokenTree) -> bool {
    is_punct(token, ';') || matches!(token, TokenTree::Group(group) if group.delimiter() == Delimiter::Brace)
}

fn is_test_attribute(attribute: &TokenTree) -> bool {
    let text = attribute.to_string().replace(' ', "");
    text == "[cfg(test)]" || text.starts_with("[cfg(all(test,")
}

/// The absolute paths that the path or use tree at the start of `tokens` names, if it appears in module
/// `base`.
fn resolve(tokens: &[TokenTree], mut base: Vec<String>) -> Vec<Vec<String>> {
    match tokens.first() {
        // `{a, b::c}` has one path or more for each branch.
        Some(TokenTree::Group(group)) => {
            let branches = Vec::from_iter(group.stream());
            let branches = branches.split(|token| is_punct(token, ',')).filter(|branch| !branch.is_empty());
            return branches.flat_map(|branch| resolve(branch, base.clone())).collect();
        }
        Some(TokenTree::Ident(name)) if name == "crate" => base.clear(),
        Some(TokenTree::Ident(name)) if name == "super" => _ = base.pop(),
        Some(TokenTree::Ident(name)) if name != "self" => base.push(name.to_string()),
        _ => {}
    }
    // Continue with the next segment if `::` follows.
    match tokens {
        [_, first, second, rest @ ..] if is_punct(first, ':') && is_punct(second, ':') => resolve(rest, base),
        _ => vec![base],
    }
}

fn tokenize(file: &Path) -> TokenStream {
    let text = std::fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    text.parse().expect("valid Rust")
}

/// Collects the imports of a module and its children. Unlike a syntax tree, tokens include the contents of
/// macros.
fn collect_imports(src: &Path, module: &[String], tokens: TokenStream, imports: &mut Vec<Import>) {
    let tokens = Vec::from_iter(tokens);
    let mut index = 0;
    while index < tokens.len() {
        let rest = &tokens[index..];
        let mut items = Vec::new();
        match rest {
            // Skip an item that only tests compile.
            [hash, attribute, ..] if is_punct(hash, '#') && is_test_attribute(attribute) => {
                index += rest.iter().position(ends_item).unwrap_or(0);
            }
            // `mod name;` or `mod name { ... }`.
            [TokenTree::Ident(keyword), TokenTree::Ident(name), body, ..] if keyword == "mod" => {
                let child = [module, &[name.to_string()]].concat();
                collect_imports(src, &child, module_body(src, &child, body), imports);
                // Skip the name and the body.
                index += 2;
            }
            // A `use` in the crate root is a re-export.
            [TokenTree::Ident(keyword), tree @ ..] if module.is_empty() && keyword == "use" => {
                items = resolve(tree, Vec::new());
            }
            // A path in any other module, whether in a `use` or in code.
            [TokenTree::Ident(start), ..] if !module.is_empty() && (start == "crate" || start == "super") => {
                items = resolve(rest, module.to_vec());
            }
            [TokenTree::Group(group), ..] => collect_imports(src, module, group.stream(), imports),
            _ => {}
        }
        items.retain(|item| !item.is_empty());
        imports.extend(items.into_iter().map(|item| Import { module: module.to_vec(), item }));
        index += 1;
    }
}

/// The tokens of a module, whether it is inline or in its own file.
fn module_body(src: &Path, module: &[String], body: &TokenTree) -> TokenStream {
    if let TokenTree::Group(inline) = body {
        return inline.stream();
    }
    let folder = src.join(PathBuf::from_iter(module));
    let file = folder.with_extension("rs");
    tokenize(&if file.exists() { file } else { folder.join("mod.rs") })
}

/// The import graph of a crate.
fn build_graph(imports: &[Import]) -> Graph {
    let (reexports, imports): (Vec<_>, Vec<_>) = imports.iter().partition(|import| import.module.is_empty());
    let mut graph = Graph::new();
    for Import { module, item } in imports {
        // An item that the crate root re-exports counts as an import of the module that defines it.
        let reexport = reexports.iter().find(|reexport| reexport.item.last() == item.first());
        let from = &module[0];
        let to = reexport.map_or(&item[0], |reexport| &reexport.item[0]);
        let item = item.join("::");
        if from != to && !CALLBACKS.contains(&(from, &item)) {
            let example = format!("{} imports {item}", module.join("::"));
            graph.entry(from.clone()).or_default().insert(to.clone(), example);
        }
    }
    graph
}

fn crate_imports(name: &str) -> Vec<Import> {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(name).join("src");
    let mut imports = Vec::new();
    collect_imports(&src, &[], tokenize(&src.join("lib.rs")), &mut imports);
    imports
}

/// Tests share these, because tokenizing the simulator takes seconds.
static SIMULATOR_IMPORTS: LazyLock<Vec<Import>> = LazyLock::new(|| crate_imports("sim/core"));

fn crate_graph(name: &str) -> Graph {
    let graph =
        if name == "sim/core" { build_graph(&SIMULATOR_IMPORTS) } else { build_graph(&crate_imports(name)) };
    assert!(!graph.is_empty(), "found no imports in {name}");
    graph
}

/// The shortest chain of imports from one module to another, by breadth-first search.
fn import_chain<'a>(graph: &'a Graph, from: &'a str, to: &str) -> Option<Vec<&'a str>> {
    let mut visited = BTreeSet::new();
    let mut queue = VecDeque::from([(from, Vec::new())]);
    while let Some((module, chain)) = queue.pop_front() {
        for (next, example) in graph.get(module).into_iter().flatten() {
            let extended_chain = [&chain[..], &[example.as_str()]].concat();
            if next == to {
                return Some(extended_chain);
            }
            if visited.insert(next) {
                queue.push_back((next, extended_chain));
            }
        }
    }
    None
}

fn shortest_cycle(graph: &Graph) -> Option<Vec<&str>> {
    graph.keys().filter_map(|module| import_chain(graph, module, module)).min_by_key(Vec::len)
}

#[test]
fn no_crate_has_an_import_cycle() {
    let mut cycles = Vec::new();
    for name in ["engine", "sim/core", "sim/exec", "reports", "scenarios"] {
        if let Some(cycle) = shortest_cycle(&crate_graph(name)) {
            cycles.push(format!("{name}: {}", cycle.join(", ")));
        }
    }
    assert!(cycles.is_empty(), "import cycles:\n{}", cycles.join("\n"));
}

/// The modules in the first column of a table of the manual, in order. Only names with the prefix count.
fn documented_modules(heading: &str, prefix: &str) -> Vec<&'static str> {
    let page = include_str!("../../../docs/development/architecture.md");
    let table =
        page.lines().skip_while(|line| !line.starts_with(heading)).take_while(|line| !line.is_empty());
    let cells = table.skip(2).filter_map(|row| row.split('|').nth(1));
    let names = cells.flat_map(|cell| cell.split(',')).map(|name| name.trim_matches([' ', '`', '/']));
    names.filter_map(|name| name.trim_end_matches(".rs").strip_prefix(prefix)).collect()
}

#[test]
fn a_module_imports_only_those_that_the_manual_lists_before_it() {
    for (name, heading, prefix) in [("sim/core", "| Module of", ""), ("scenarios", "| Folder of", "src/")] {
        let graph = crate_graph(name);
        let modules = documented_modules(heading, prefix);
        assert!(import_chain(&graph, modules[modules.len() - 1], modules[0]).is_some());
        let mut chains = Vec::new();
        for (index, module) in modules.iter().enumerate() {
            chains
                .extend(modules[index + 1..].iter().filter_map(|later| import_chain(&graph, module, later)));
        }
        assert!(chains.is_empty(), "{chains:#?}");
    }
}

#[test]
fn the_model_of_streams_imports_no_invariant() {
    let mut imports = crate_imports("sim/streams");
    imports.retain(|import| import.module.join("::").starts_with("model"));
    assert!(!imports.is_empty());
    for Import { module, item } in imports {
        let item = item.join("::");
        assert!(!item.starts_with("invariants"), "{} imports {item}", module.join("::"));
    }
}

/// The parts of `sim/exec/`. Each may import only those before it.
const EXEC_PARTS: [&str; 12] = [
    "system",
    "protocol",
    "files",
    "preload",
    "command",
    "process",
    "boot",
    "work",
    "gate",
    "node",
    "diagnosis",
    "protection",
];

#[test]
fn the_parts_of_exec_are_layers_and_their_files_have_no_cycle() {
    let rank = |part: &str| EXEC_PARTS.iter().position(|known| *known == part);
    let mut files = Graph::new();
    for Import { module: from, item: to } in &crate_imports("sim/exec") {
        // The root only re-exports.
        if from.is_empty() {
            continue;
        }
        let example = format!("{} imports {}", from.join("::"), to.join("::"));
        assert!(rank(&to[0]).is_some() && rank(&to[0]) <= rank(&from[0]), "{example}");
        if from[0] == to[0] && from.len() > 1 && to.len() > 1 && from[1] != to[1] {
            files.entry(from[..2].join("::")).or_default().insert(to[..2].join("::"), example);
        }
    }
    assert!(!files.is_empty());
    assert_eq!(shortest_cycle(&files), None);
}

#[test]
fn every_form_of_import_can_close_a_cycle() {
    let has_cycle = |code: &str| {
        let root = format!("pub use a::Exported; mod a {{ use crate::b::B; }} mod b {{ {code} }}");
        let mut imports = Vec::new();
        collect_imports(Path::new(""), &[], root.parse().expect("valid Rust"), &mut imports);
        shortest_cycle(&build_graph(&imports)).is_some()
    };
    for code in [
        "use crate::a;",
        "use crate::{c::C, a::{self, A}};",
        "mod inner { use super::super::a::*; }",
        "fn f() { dbg!(crate::a::f()); }",
        "use crate::Exported;",
        "#[cfg(test)] mod tests; use crate::a;",
    ] {
        assert!(has_cycle(code), "{code}");
    }
    for code in [
        "/** [`crate::a`] */ struct B;",
        "#[cfg(test)] mod tests { use crate::a; }",
        "mod inner { use super::a; }",
    ] {
        assert!(!has_cycle(code), "{code}");
    }
}
