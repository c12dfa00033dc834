"""Checks the dependencies between modules against the table in README.md, and that only base/real/ uses the system directly."""

import posixpath
import re

import folder_circles

INCLUDE = re.compile(r'^\s*#\s*include\s+(["<])([^">]+)[">]', re.MULTILINE)
ROW = re.compile(r"^\| *\[?`(\w+)/`(?:\]\([^)]*\))? *\|([^|]*)\|", re.MULTILINE)

# Everything that can make two runs differ comes through Env. Only base/real/ and tools/ may use real clocks, the system's
# randomness, the environment, files, sockets or threads.
WORLD = [
    (r"\b(?:system|steady|high_resolution)_clock\b", "a system clock"),
    (r"\b(?:clock_gettime|gettimeofday|std::time|::time)\s*\(", "a system clock"),
    (r"\b(?:std::random_device|getrandom|RAND_bytes|RAND_priv_bytes)\b", "the system's randomness"),
    (r"(?<![\w.>:])s?rand\s*\(", "the system's randomness"),
    (r"\b(?:std::)?(?:getenv|setenv)\s*\(", "the environment"),
    (r"\bstd::(?:thread|jthread|async|this_thread|condition_variable)\b", "threads"),
    (r"\bstd::(?:o|i)?fstream\b|\bstd::filesystem\b|(?<![\w.>:])fopen\s*\(|(?<![\w:])::open(?:at)?\s*\(", "files"),
    (r"\basio::ip\b|\basio/(?:ip|local|ssl|basic_socket)[\w/]*\b|(?<![\w:])::socket\s*\(", "sockets"),
]
WORLD = [(re.compile(pattern), what) for pattern, what in WORLD]


def edges(readme):
    """{module: the set of modules that it may include}, from the rows `| `module/` | dependencies | … |`."""
    table = {}
    for module, below in ROW.findall(readme):
        table[module] = set(re.findall(r"`(\w+)/`", below))
    changed = True
    while changed:  # dependencies are transitive
        changed = False
        for module, below in table.items():
            whole = below.union(*[table.get(other, set()) for other in below])
            changed = changed or whole != below
            table[module] = whole
    return table


def asio_allowed(path):
    if path.startswith("base/real/") or path == "base/asio.h":
        return True
    return path.startswith("base/") and path.endswith(".cc")


def without_comments(text):
    blank = lambda match: re.sub(r"[^\n]", " ", match.group()) if match.group().startswith("/") else match.group()
    return re.sub(r'//[^\n]*|/\*.*?\*/|"(?:[^"\\\n]|\\.)*"', blank, text, flags=re.DOTALL)


def check(path, text, table):
    """Yields (line, message) for one file."""
    module = path.split("/")[0]
    text = without_comments(text)
    line_of = lambda at: text.count("\n", 0, at) + 1
    for match in INCLUDE.finditer(text):
        line, target = line_of(match.start()), match.group(2)
        first = target.split("/")[0]
        if match.group(1) == '"' and path.startswith("node/api/vortex/"):
            if "/" in target:
                yield line, f'installed headers may include only each other, by name:  "{target}"'
        elif match.group(1) == '"':
            if "/" not in target or ".." in posixpath.normpath(target):
                yield line, f'include files by their path from the root:  "{target}"'
            elif first not in table:
                yield line, f'"{target}" is in no module of the table in README.md'
            elif first != module and first not in table.get(module, set()):
                yield line, f'{module}/ may not include {first}/:  "{target}"'
        elif first.startswith("asio") and not asio_allowed(path):
            yield line, f"include base/asio.h instead of <{target}>"
        elif first in table:
            yield line, f'include our own headers with quotes:  <{target}>'
    if module in ("tools", "tests") or path.startswith("base/real/"):
        return
    for pattern, what in WORLD:
        for match in pattern.finditer(text):
            yield line_of(match.start()), f"only base/real/ may use {what}:  {match.group()}"


def run(tree):
    table = edges(tree.read("README.md"))
    if "base" not in table:
        yield "README.md: the table of modules is missing"
        return
    for path in tree.files(".h", ".cc"):
        if path.split("/")[0] == "cmake":
            continue
        for line, message in check(path, tree.read(path), table):
            yield f"{path}:{line}: {message}"
    yield from folder_circles.run(tree)
