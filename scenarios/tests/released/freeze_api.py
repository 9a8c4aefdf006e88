#!/usr/bin/env python3
"""Print Rust client code that uses every public item in the given rustdoc JSON files, one check per line.

The code compiles against a later version only if paths, signatures, fields, variants and trait impls are compatible.
Hidden items are named only where another item's signature needs them. Written for the JSON format of Rust 1.95.
"""

import json
import re
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from rust_syntax import Json, Syntax, Unnameable, variant

UNSTABLE_TRAITS = {"Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"}
NO_GENERICS: Json = {"params": [], "where_predicates": []}


def is_hidden(item: Json | None) -> bool:
    return item is not None and {"other": "#[doc(hidden)]"} in item["attrs"]


class Crate:
    """The rustdoc JSON of one crate."""

    def __init__(self, file: Path) -> None:
        self.json = json.loads(file.read_text())
        root = self.item(self.json["root"])
        self.exports = sorted(self.walk(root, root["name"], with_hidden=True))
        self.visible_exports = sorted(self.walk(root, root["name"], with_hidden=False))

    def item(self, id: int) -> Any:
        return self.json["index"].get(str(id))

    def visible_items(self, ids: list[int | None]) -> list[Json]:
        return [self.item(id) for id in ids if id is not None and not is_hidden(self.item(id))]

    def definition(self, id: int) -> tuple[str, ...]:
        """The path at which an item is defined, which may be private."""
        return tuple(self.json["paths"].get(str(id), {}).get("path", ()))

    def walk(self, module: Json, prefix: str, with_hidden: bool) -> Iterator[tuple[str, int]]:
        """Every public path below a module, with the id of its item."""
        globs = []
        submodules = set()
        for id in module["inner"]["module"]["items"]:
            if is_hidden(self.item(id)) and not with_hidden:
                continue
            name = self.item(id)["name"]
            if use := self.item(id)["inner"].get("use"):
                if use["is_glob"]:
                    globs.append(self.item(use["id"]))
                    continue
                name = use["name"]
                id = use["id"]
                if is_hidden(self.item(id)) and not with_hidden:
                    continue
            yield f"{prefix}::{name}", id
            if self.item(id) and "module" in self.item(id)["inner"]:
                submodules.add(name)
                yield from self.walk(self.item(id), f"{prefix}::{name}", with_hidden)
        for glob in globs:
            for path, id in self.walk(glob, prefix, with_hidden):
                # A named module shadows a glob's module of the same name.
                name, _, rest = path.removeprefix(f"{prefix}::").partition("::")
                if not (rest and name in submodules):
                    yield path, id


def joined(first: Json, second: Json) -> Json:
    return {key: first[key] + second[key] for key in NO_GENERICS}


class Client:
    """Generates the checks of one crate."""

    def __init__(self, crate: Crate, public_paths: dict[tuple[str, ...], str]) -> None:
        self.crate = crate
        self.syntax = Syntax(crate.definition, public_paths)
        self.seen_impls: set[int] = set()

    def checks(self) -> Iterator[str]:
        for path, id in self.crate.visible_exports:
            item = self.crate.item(id)
            is_main_path = self.syntax.public_paths.get(self.crate.definition(id)) == path
            inner: Any
            kind, inner = variant(item["inner"]) if item and is_main_path else ("use", None)
            if kind in ("struct", "enum"):
                yield self.shape(path, item)
                yield from self.impls(inner["impls"])
            elif kind == "trait":
                yield from self.trait(path, inner)
                yield from self.impls(inner["implementations"])
            elif kind == "type_alias":
                alias = path + self.syntax.arguments(inner["generics"])
                yield self.function(inner["generics"], f"(v: Box<{alias}>)", f"let _: Box<{self.inferred(inner['type'])}> = v;")
            elif kind in ("function", "constant", "static"):
                yield self.value(path, item, NO_GENERICS)
            else:
                yield f"use {path};"

    def function(self, generics: Json, signature: str, body: str, name: str = "f") -> str:
        return f"fn {name}{self.syntax.parameters(generics)}{signature}{self.syntax.where(generics)} {{ {body} }}"

    def inferred(self, type: Json) -> str:
        try:
            return self.syntax.type(type)
        except Unnameable:
            return "_"

    def value(self, path: str, item: Json, outer: Json) -> str:
        """Reads a constant or calls a function."""
        kind, inner = variant(item["inner"])
        if kind != "function":
            return self.function(outer, "()", f"let _: &{self.inferred(inner['type'])} = &{path};")
        try:
            return self.call(path, inner, outer)
        except Unnameable as error:
            print(f"only the name of {path} is checked: {error} has no public path", file=sys.stderr)
            return self.function(outer, "()", f"let _ = {path};")

    def call(self, path: str, function: Json, outer: Json) -> str:
        generics = joined(outer, function["generics"])
        inputs = [self.syntax.type(type) for _, type in function["sig"]["inputs"]]
        elided = None
        # A free function has no `self`, so the lifetime that a method's result borrows from it needs a name.
        if inputs and function["sig"]["inputs"][0][0] == "self" and inputs[0].startswith("&"):
            elided = function["sig"]["inputs"][0][1]["borrowed_ref"]["lifetime"]
            if not elided:
                elided = "'this"
                inputs[0] = f"&{elided} {inputs[0][1:]}"
                generics["params"].append({"name": elided, "kind": {"lifetime": {"outlives": []}}})
        names = [f"a{index}" for index in range(len(inputs))]
        parameters = ", ".join(f"{name}: {type}" for name, type in zip(names, inputs))
        turbofish = self.syntax.arguments(function["generics"], lifetimes=False)
        body = f"{path}{'::' if turbofish else ''}{turbofish}({', '.join(names)})"
        if function["header"]["is_async"]:
            body += ".await"
        qualifiers = "".join(f"{word} " for word in ("const", "async") if function["header"][f"is_{word}"])
        output = self.syntax.output(function["sig"]["output"], elided)
        return qualifiers + self.function(generics, f"({parameters}){output}", body)

    def shape(self, path: str, item: Json) -> str:
        """Matches a struct or enum as exhaustively as a client may."""
        kind, inner = variant(item["inner"])
        self.syntax.self_type = path + self.syntax.arguments(inner["generics"])
        if kind == "struct":
            arms = [self.arm("It", item)]
        else:
            arms = [self.arm(f"It::{each['name']}", each) for each in self.crate.visible_items(inner["variants"])]
            if len(arms) < len(inner["variants"]) or "non_exhaustive" in item["attrs"]:
                arms.append("_ => {}")
        signature = f"(v: It{self.syntax.arguments(inner['generics'])})"
        return f"use {path} as It; " + self.function(inner["generics"], signature, f"match v {{ {' '.join(arms)} }}")

    def arm(self, path: str, item: Json) -> str:
        _, layout = variant(variant(item["inner"])[1]["kind"])
        ids = layout["fields"] if isinstance(layout, dict) else layout or []
        fields = self.crate.visible_items(ids)
        has_private = len(fields) < len(ids) or (isinstance(layout, dict) and layout["has_stripped_fields"])
        patterns = [f"{field['name']}: f{index}" for index, field in enumerate(fields)]
        if has_private or "non_exhaustive" in item["attrs"]:
            patterns.append("..")
        types = [self.inferred(field["inner"]["struct_field"]) for field in fields]
        body = " ".join(f"let _: {type} = f{index};" for index, type in enumerate(types))
        return f"{path} {{{', '.join(patterns)}}} => {{{body}}}"

    def impls(self, ids: list[int]) -> Iterator[str]:
        traits: dict[tuple[str, str, str], list[str]] = defaultdict(list)
        for id in ids:
            impl = self.crate.item(id)["inner"]["impl"]
            if impl["blanket_impl"] or impl["is_negative"] or id in self.seen_impls or is_hidden(self.crate.item(id)):
                continue
            self.seen_impls.add(id)
            members = self.crate.visible_items(impl["items"])
            try:
                owner = self.syntax.self_type = self.syntax.type(impl["for"])
                if not impl["trait"]:
                    for member in members:
                        yield self.value(f"<{owner}>::{member['name']}", member, impl["generics"])
                elif self.crate.definition(impl["trait"]["id"])[-1] not in UNSTABLE_TRAITS:
                    generics = self.impl_generics(impl)
                    key = (owner, self.syntax.parameters(generics), self.syntax.where(generics))
                    traits[key].append(self.bound(impl["trait"], members))
            except Unnameable as error:
                print(f"an impl is not checked: {error} has no public path", file=sys.stderr)
        for (owner, parameters, where), bounds in traits.items():
            yield f"fn f{parameters}(v: Box<{owner}>) -> Box<impl ?Sized + {' + '.join(bounds)}>{where} {{ v }}"

    def impl_generics(self, impl: Json) -> Json:
        """Rustdoc leaves the type's own bounds out of an auto trait's impl."""
        if not impl["is_synthetic"]:
            return impl["generics"]
        _, declaration = variant(self.crate.item(impl["for"]["resolved_path"]["id"])["inner"])
        return joined(declaration["generics"], {**impl["generics"], "params": []})

    def bound(self, trait: Json, members: list[Json]) -> str:
        types = {
            each["name"]: self.inferred(each["inner"]["assoc_type"]["type"]) for each in members if "assoc_type" in each["inner"]
        }
        bound = self.syntax.path(trait, [f"{name} = {type}" for name, type in types.items() if type != "_"])
        # An impl header may elide a lifetime, but a bound may not.
        return re.sub(r"&(?!')", "&'static ", bound)

    def trait(self, path: str, trait: Json) -> Iterator[str]:
        """Uses every member, and implements the trait with only the required ones."""
        path += self.syntax.arguments(trait["generics"])
        implementor = {"name": "This", "kind": {"type": {"bounds": [{"verbatim": path}], "is_synthetic": False}}}
        generics = joined(trait["generics"], {**NO_GENERICS, "params": [implementor]})
        members = [self.crate.item(id) for id in trait["items"]]
        self.syntax.self_type = "This"
        for member in members:
            if "assoc_type" not in member["inner"] and not is_hidden(member):
                yield self.value(f"<This as {path}>::{member['name']}", member, generics)
        if trait["is_dyn_compatible"] and not any("assoc_type" in member["inner"] for member in members):
            yield self.function(trait["generics"], f"(_: &dyn {path})", "")
        self.syntax.self_type = "Self"
        required = " ".join(filter(None, map(self.required_member, members)))
        head = f"impl{self.syntax.parameters(generics)} {path} for Own<This> where Self: {self.syntax.bounds(trait['bounds'])}"
        yield f"struct Own<T>(T); {head} {{ {required} }}"

    def required_member(self, member: Json) -> str | None:
        name = member["name"]
        kind, inner = variant(member["inner"])
        if kind == "assoc_type":
            return f"type {name} = This::{name};"
        if kind == "assoc_const":
            return None if inner["value"] else f"const {name}: {self.syntax.type(inner['type'])} = panic!();"
        if inner["has_body"]:
            return None
        inputs = (f"{'self' if each == 'self' else '_'}: {self.syntax.type(type)}" for each, type in inner["sig"]["inputs"])
        output = self.syntax.output(inner["sig"]["output"])
        body = "async { panic!() }" if "impl std::future::Future" in output else "panic!()"
        return self.function(inner["generics"], f"({', '.join(inputs)}){output}", body, name)


def main(files: list[str]) -> None:
    crates = [Crate(Path(file)) for file in sorted(files)]
    public_paths: dict[tuple[str, ...], str] = {}
    for crate in crates:
        for exports in (crate.visible_exports, crate.exports):
            for path, id in sorted(exports, key=lambda export: len(export[0])):
                if crate.item(id) and "module" not in crate.item(id)["inner"]:
                    public_paths.setdefault(crate.definition(id), path)
    print("// @generated by freeze_api.py from a release. If a line does not compile, restore the API; do not edit the line.")
    for crate in crates:
        for check in Client(crate, public_paths).checks():
            print(f"const _: () = {{ {check} }};")


if __name__ == "__main__":
    main(sys.argv[1:])
