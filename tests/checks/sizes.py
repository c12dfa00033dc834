"""Limits the size of files, functions and classes."""

import collections
import os
import re

from cpp_source import blocks, parse, statements

FILE_LINES_MAX = {".cc": 600, ".h": 250, ".py": 600, "": 200}
FUNCTION_LINES_MAX = 70
CLASS_METHODS_MAX = 45
BYTES_MAX = 400_000

# Classes that exceed the limit, and must not grow.
LARGE_CLASSES = {("dht/raft", "Raft"): 64, ("node/api", "Client"): 53, ("tests/unit/dht", "Cluster"): 47}


def functions(text):
    """(line, name, lines) of every function with a body; lambdas belong to the function that contains them."""
    items, _ = parse(text)
    for block in blocks(items):
        for statement in statements(block):
            if len(statement) < 2:
                continue
            body = statement[-1]
            if body.text != "{" or body.role != "block":
                continue
            calls = [at for at, token in enumerate(statement) if token.text == "(" and at > 0]
            if not calls or statement[calls[0] - 1].text in ("if", "for", "while", "switch", "catch", "constexpr"):
                continue
            name = statement[calls[0] - 1]
            if name.text == "TEST_CASE" and statement[calls[0]].inside:
                name = statement[calls[0]].inside[0]
            yield statement[0].line, name.text, body.end_line - statement[0].line + 1


def check(path, text):
    lines = text.count("\n")
    ending = path[path.rfind(".") :] if "." in path.split("/")[-1] else ""
    if lines > FILE_LINES_MAX.get(ending, lines):
        yield f"{path}: {lines} lines; the limit for a {ending or 'script'} is {FILE_LINES_MAX[ending]}"
    if ending in (".cc", ".h"):
        for line, name, length in functions(text):
            if length > FUNCTION_LINES_MAX:
                yield f"{path}:{line}: {name} has {length} lines; the limit for a function is {FUNCTION_LINES_MAX}"


def check_classes(sources):
    """Counts the methods that are defined outside of their class, in all files of a folder. `sources`: {path: text}."""
    methods = collections.Counter((os.path.dirname(path), name) for path, text in sources.items()
                                  for name in re.findall(r"^\w.*?[ *&]((?:[A-Z]\w+::)+)[a-z_]\w*\(", text, re.MULTILINE))
    for (folder, name), count in sorted(methods.items()):
        if count > LARGE_CLASSES.get((folder, name[:-2]), CLASS_METHODS_MAX):
            yield f"{folder}: {name[:-2]} has {count} methods; the limit for a class is {CLASS_METHODS_MAX}"


def run(tree):
    yield from check_classes({path: tree.read(path) for path in tree.files(".cc")})
    for path in tree.paths:
        size = os.path.getsize(tree.absolute(path))
        if size > BYTES_MAX:
            yield f"{path}: {size} bytes; the limit for a file is {BYTES_MAX}"
        elif path.endswith((".cc", ".h", ".py")) or path.startswith("scripts/"):
            yield from check(path, tree.read(path))
