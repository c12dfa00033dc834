#!/usr/bin/env python3
"""The C API still has the binary interface that c_abi.txt records, and the Rust SDK declares the same one.

usage: test_abi.py [--record]   (adds new functions, constants and fields to the record)
"""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
RECORD = ROOT / "tests/install/c_abi.txt"
HEADERS = ROOT / "node/api/vortex"
RUST = ROOT / "tools/sdk/rust/src"

IGNORED = re.compile(r"//.*|#ifdef __cplusplus\n.*\n#endif|#include.*|#pragma (?:once|GCC visibility.*)")
DECLARATION = re.compile(r"enum \w+ \{(?P<constants>[^}]*)\};"
                         r"|typedef struct (?P<struct>\w+) (?:\{(?P<fields>[^}]*)\} )?(?P=struct);"
                         r"|(?P<returns>[\w*]+) (?P<function>\w+)\((?P<parameters>[^)]*)\);")
# The only types that may be used by value: the size of an enum depends on the compiler, and structs grow.
SCALARS = {"bool": "bool", "size_t": "usize", "uint32_t": "u32", "uint64_t": "u64", "int64_t": "i64"}


def variables(text, separator):
    """Yields "TYPE NAME" for each parameter or field."""
    for part in filter(str.strip, text.split(separator)):
        found = re.fullmatch(r"([\w *]+?) (\w+(?:, \w+)*)", part.strip())
        if not found or not (found[1] in SCALARS or found[1].endswith("*")):
            sys.exit(f"'{part.strip()}' has no stable layout")
        yield from (f"{found[1]} {name}" for name in found[2].split(", "))


def declared(source):
    """{(kind, name): the value, the fields, or the result and the parameters}"""
    text = " ".join(IGNORED.sub("", source).split())
    if rest := DECLARATION.sub("", text).strip():
        sys.exit(f"cannot tell the binary interface of: {rest}")
    interface = {}
    for found in DECLARATION.finditer(text):
        if found["function"]:
            interface["function", found["function"]] = [found["returns"], *variables(found["parameters"], ",")]
        elif found["fields"]:
            interface["struct", found["struct"]] = list(variables(found["fields"], ";"))
        for constant in filter(str.strip, (found["constants"] or "").split(",")):
            name, value = constant.strip().split(" = ")
            interface["constant", name] = [value]
    return interface


def recorded():
    lines = (line.split(": ") for line in RECORD.read_text().splitlines())
    return {tuple(key.split()): parts.split(", ") for key, parts in lines}


def recorded_functions():
    return [name for kind, name in recorded() if kind == "function"]


def broken(old, new):
    """The names whose changes would break a program that was compiled with `old`."""
    return [name for (kind, name), parts in old.items()
            if new.get((kind, name), [])[: len(parts) if kind == "struct" else None] != parts]


def rust_type(c_type):
    if not c_type.endswith("*"):
        return {**SCALARS, "char": "c_char", "void": "c_void"}.get(c_type, c_type)
    constant = re.fullmatch(r"const (\w+)\*|(.*) const\*", c_type)
    return f"*const {rust_type(constant[1] or constant[2])}" if constant else f"*mut {rust_type(c_type[:-1])}"


def in_rust(kind, name, parts):
    def listed(items, prefix):
        return ", ".join(f"{prefix}{item.split()[-1]}: {rust_type(item.rsplit(' ', 1)[0])}" for item in items)

    if kind == "constant":
        return f"pub const {name}: u32 = {parts[0]};"
    if kind == "struct":
        return f"#[repr(C)] pub struct {name} {{ {listed(parts, 'pub ')} }}"
    return f"pub fn {name}({listed(parts[1:], '')})" + (";" if parts[0] == "void" else f" -> {rust_type(parts[0])};")


def differences(interface):
    """Yields what the Rust SDK and the codes of the C++ API have otherwise."""
    def compact(text):
        return re.sub(r"[\s,]", "", text)

    bindings = (RUST / "sys.rs").read_text()
    for (kind, name), parts in interface.items():
        if re.search(rf"\b{name}\b", bindings) and compact(in_rust(kind, name, parts)) not in compact(bindings):
            yield f"sys.rs must have: {in_rust(kind, name, parts)}"
    for name, value in re.findall(r"^  (\w+) = (\d+)", (HEADERS / "result.h").read_text(), re.MULTILINE):
        if interface.get(("constant", f"VORTEX_{name.upper()}")) != [value]:
            yield f"the C API lacks the code {name}"
        if f"{name.title().replace('_', '')} = {value}," not in (RUST / "error.rs").read_text():
            yield f"the Rust SDK lacks the code {name}"


def check_the_check(source):
    for before, after, breaks in [("uid, gid, links", "gid, uid, links", True), ("uint32_t max", "uint64_t max", True),
                                  ("BUSY = 4", "BUSY = 99", True), ("vortex_link(", "vortex_hard_link(", True),
                                  ("bool parents", "bool parents, bool more", True),
                                  ("} vortex_info;", "bool more; } vortex_info;", False)]:
        if bool(broken(declared(source), declared(source.replace(before, after)))) != breaks:
            sys.exit(f"the change from '{before}' to '{after}' is misjudged")


def main(record):
    source = "".join(path.read_text() for path in sorted(HEADERS.glob("c_*.h")))
    interface = declared(source)
    if names := broken(recorded(), interface):
        sys.exit(f"existing programs would break; add a function or a last field instead of changing {', '.join(names)}")
    if record:
        RECORD.write_text("".join(f"{kind} {name}: {', '.join(parts)}\n" for (kind, name), parts in interface.items()))
    if interface != recorded():
        sys.exit("the C API has grown: run tests/install/test_abi.py --record")
    check_the_check(source)
    sys.exit("\n".join(differences(interface)) or 0)


if __name__ == "__main__":
    if sys.argv[1:] not in ([], ["--record"]):
        sys.exit(__doc__)
    main(len(sys.argv) > 1)
