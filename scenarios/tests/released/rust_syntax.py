"""Render the types and generics of rustdoc JSON as Rust source that another crate can compile."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any

Json = dict[str, Any]

PRELUDE = {
    "Box",
    "Clone",
    "Copy",
    "Default",
    "Eq",
    "From",
    "Iterator",
    "Option",
    "Ord",
    "PartialEq",
    "PartialOrd",
    "Send",
    "Sized",
    "String",
    "Sync",
    "Unpin",
    "Vec",
}

# Foreign items whose public path is neither `std::MODULE::Name` nor `CRATE::Name`.
FOREIGN_PATHS = {
    "AtomicBool": "std::sync::atomic::AtomicBool",
    "AtomicU64": "std::sync::atomic::AtomicU64",
    "BoxFuture": "futures_util::future::BoxFuture",
    "DeserializeOwned": "serde::de::DeserializeOwned",
    "Handle": "madsim::runtime::Handle",
}


class Unnameable(Exception):
    """A type in a public signature that has no public path."""


def variant(value: Json | str) -> tuple[str, Any]:
    """The tag and content of a serialized Rust enum."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def angled(parts: Iterable[str]) -> str:
    text = ", ".join(parts)
    return f"<{text}>" if text else ""


class Syntax:
    """Renders the types of one crate."""

    def __init__(self, definition: Callable[[int], tuple[str, ...]], public_paths: dict[tuple[str, ...], str]) -> None:
        self.definition = definition
        self.public_paths = public_paths
        self.self_type = "Self"
        self.elided: str | None = None

    def name(self, path: Json) -> str:
        definition = self.definition(path["id"])
        if definition in self.public_paths:
            return self.public_paths[definition]
        if not definition or definition[0].startswith("groundhog"):
            raise Unnameable(path["path"])
        name = definition[-1]
        if name in FOREIGN_PATHS:
            return FOREIGN_PATHS[name]
        if definition[0] in ("alloc", "core", "std"):
            return name if name in PRELUDE else f"std::{definition[1]}::{name}"
        return f"{definition[0].removesuffix('_core')}::{name}"

    def path(self, path: Json, constraints: Sequence[str] = ()) -> str:
        kind, inner = variant(path["args"] or "none")
        if kind == "parenthesized":
            return self.name(path) + self.callable(inner["inputs"], inner["output"])
        arguments: list[str] = []
        if inner:
            arguments += map(self.argument, inner["args"])
            arguments += (f"{each['name']} = {self.argument(each['binding']['equality'])}" for each in inner["constraints"])
        return self.name(path) + angled([*arguments, *constraints])

    def argument(self, argument: Json) -> str:
        kind, inner = variant(argument)
        if kind == "lifetime":
            return self.lifetime(inner)
        return self.type(inner) if kind == "type" else inner["expr"]

    def lifetime(self, name: str | None) -> str:
        return self.elided if self.elided and name in (None, "'_") else name or ""

    def with_elided(self, type: Json, lifetime: str | None) -> str:
        outer = self.elided
        self.elided = lifetime
        try:
            return self.type(type)
        finally:
            self.elided = outer

    def output(self, type: Json | None, elided: str | None = None) -> str:
        return f" -> {self.with_elided(type, elided)}" if type else ""

    def callable(self, inputs: list[Json], output: Json | None) -> str:
        return f"({', '.join(self.with_elided(type, None) for type in inputs)}){self.output(output)}"

    def type(self, type: Json) -> str:
        match variant(type):
            case "resolved_path", path:
                return self.path(path)
            case "generic", "Self":
                return self.self_type
            case "primitive", "never":
                return "!"
            case "generic" | "primitive", name:
                return name
            case "tuple", types:
                return f"({', '.join(map(self.type, types))}{',' if len(types) == 1 else ''})"
            case "slice", element:
                return f"[{self.type(element)}]"
            case "array", array:
                return f"[{self.type(array['type'])}; {array['len']}]"
            case "borrowed_ref", reference:
                words = [
                    self.lifetime(reference["lifetime"]),
                    "mut" if reference["is_mutable"] else "",
                    self.type(reference["type"]),
                ]
                return "&" + " ".join(filter(None, words))
            case "impl_trait", bounds:
                return f"(impl {self.bounds(bounds)})"
            case "dyn_trait", dyn:
                bounds = [self.binder(each) + self.path(each["trait"]) for each in dyn["traits"]]
                if dyn["lifetime"]:
                    bounds.append(self.lifetime(dyn["lifetime"]))
                return f"(dyn {' + '.join(bounds)})"
            case "function_pointer", pointer:
                inputs = [type for _, type in pointer["sig"]["inputs"]]
                return f"{self.binder(pointer)}fn{self.callable(inputs, pointer['sig']['output'])}"
            case "qualified_path", {"self_type": {"generic": owner}, "name": name} if owner != "Self":
                return f"{owner}::{name}"
            case "qualified_path", path:
                return f"<{self.type(path['self_type'])} as {self.path(path['trait'])}>::{path['name']}"
        raise NotImplementedError(type)

    def binder(self, bound: Json) -> str:
        lifetimes = angled(each["name"] for each in bound["generic_params"])
        return f"for{lifetimes} " if lifetimes else ""

    def bounds(self, bounds: list[Json]) -> str:
        return " + ".join(map(self.bound, bounds))

    def bound(self, bound: Json) -> str:
        match variant(bound):
            case "trait_bound", trait:
                return self.binder(trait) + ("?" if trait["modifier"] == "maybe" else "") + self.path(trait["trait"])
            case "outlives", lifetime:
                return self.lifetime(lifetime)
            case "use", captures:
                return f"use<{', '.join(self.lifetime(variant(each)[1]) for each in captures)}>"
            case "verbatim", text:
                return text
        raise NotImplementedError(bound)

    def declared(self, generics: Json) -> list[Json]:
        """Generic parameters, lifetimes first, without those that stand for `impl Trait` arguments."""
        written = [each for each in generics["params"] if not each["kind"].get("type", {}).get("is_synthetic")]
        return sorted(written, key=lambda each: "lifetime" not in each["kind"])

    def parameters(self, generics: Json) -> str:
        return angled(map(self.parameter, self.declared(generics)))

    def parameter(self, parameter: Json) -> str:
        kind, inner = variant(parameter["kind"])
        if kind == "const":
            return f"const {parameter['name']}: {self.type(inner['type'])}"
        bounds = " + ".join(inner["outlives"]) if kind == "lifetime" else self.bounds(inner["bounds"])
        return f"{parameter['name']}: {bounds}" if bounds else parameter["name"]

    def arguments(self, generics: Json, lifetimes: bool = True) -> str:
        return angled(each["name"] for each in self.declared(generics) if lifetimes or "lifetime" not in each["kind"])

    def where(self, generics: Json) -> str:
        predicates = []
        for kind, inner in map(variant, generics["where_predicates"]):
            if kind == "lifetime_predicate":
                predicates.append(f"{inner['lifetime']}: {' + '.join(inner['outlives'])}")
            else:
                predicates.append(f"{self.binder(inner)}{self.type(inner['type'])}: {self.bounds(inner['bounds'])}")
        return f" where {', '.join(predicates)}" if predicates else ""
