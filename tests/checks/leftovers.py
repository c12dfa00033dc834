"""Finds unfinished work, vague words, code in comments, debug output, and tests that cannot fail."""

import os
import re

from cpp_source import flat_tokens

# Split, so that this file passes its own check.
NOTES = re.compile(r"\b(?:" + "|".join(["TO" + "DO", "FIX" + "ME", "XX" + "X", "HA" + "CK"]) + r")\b")
# Words that hide which node, client or caller is meant.
VAGUE = re.compile(r"\b(?:(?:some|no|any|every)body|who(?:ever)|h(?:e|is|im))\b", re.IGNORECASE)
# In Markdown, quoted text and code only mention a word.
MENTIONS = re.compile(r"^```.*?^```|`[^`\n]*`|\"[^\"\n]*\"", re.MULTILINE | re.DOTALL)
TEXT = (".h", ".cc", ".py", ".md", ".txt", ".cmake", ".json", ".yml")

# A comment that is a statement. Prose that ends like one has no call, assignment or keyword before the end.
CODE = re.compile(
    r"^\s*(?:"
    r"(?:[\w:<>*&.\->\[\]]+\s+)?[\w:.\->\[\]]+\s*(?:\([^)]*\)+|=[^=].*);"  # f(x);  a = b;  int a = b;
    r"|(?:if|for|while|switch)\s*\(.*[{;]"
    r"|(?:return|co_return|co_await|break|continue|throw)\b[^.]*;"
    r"|\}.*"
    r"|#\s*(?:include|if|endif|define)\b.*"
    r")\s*$"
)
DEBUG = re.compile(r"\bstd::(?:cerr|cout|clog)\b|(?<![\w.>])(?:std::)?(?:printf|puts|putchar|perror)\s*\(|\bfprintf\s*\(\s*std(?:err|out)")
EMPTY_TEST = re.compile(r"\b(?:CHECK|EXPECT|REQUIRE|DOCTEST_CHECK|DOCTEST_REQUIRE|assert)\s*\(\s*(?:true|1)\s*\)")
SKIPPED = re.compile(r"\bdoctest::(?:skip|may_fail|should_fail|expected_failures)\b")
HOPE = re.compile(r"\bstd::this_thread::sleep_(?:for|until)\b|(?<![\w.>:])(?:usleep|nanosleep)\s*\(|(?<![\w.>:])sleep\s*\(\s*\d+\s*\)")

# These may print: failed CHECKs, the log's sink, programs and tests.
PRINTS = ("base/check.cc", "base/real/", "node/api/abort.cc", "tools/", "tests/")
# Their pauses are a part of the fault or the load that they simulate.
PACED = ("tests/kill/bad_sector.cc", "tests/smoke/lease_clients.cc")


def check_comments(text):
    """Finds code in comments, except for examples: these are indented, or follow a line that ends with a colon."""
    previous = ""
    for line, comment in flat_tokens(text)[1]:
        if not comment.startswith("//"):
            continue
        words = comment[2:]
        indented = words.startswith("   ")
        if CODE.match(words) and not indented and not previous.rstrip().endswith(":"):
            yield line, "code in a comment"
        previous = comment


def check_words(path, text):
    if path.endswith(".md"):
        text = MENTIONS.sub(lambda match: re.sub(r"[^\n]", " ", match.group()), text)
    for number, line in enumerate(text.split("\n"), 1):
        for word in VAGUE.findall(line):
            yield number, f'"{word}" is vague: name the node, client or caller'


def check(path, text):
    lines = text.split("\n")

    def search(pattern, message):
        for number, line in enumerate(lines, 1):
            if pattern.search(line):
                yield number, message

    yield from search(NOTES, "unfinished work")
    yield from check_words(path, text)
    if not path.endswith((".h", ".cc")):
        return
    yield from check_comments(text)
    if not path.startswith(PRINTS):
        yield from search(DEBUG, "output that bypasses the log")
    if path.startswith("tests/"):
        yield from search(EMPTY_TEST, "a test that cannot fail")
        yield from search(SKIPPED, "a test that is skipped or may fail")
    if path.startswith("tests/") and path not in PACED:
        yield from search(HOPE, "a sleep; wait for an event or state instead")


def run(tree):
    for path in tree.paths:
        if os.path.getsize(tree.absolute(path)) == 0:
            yield f"{path}: empty"
        elif path.endswith(TEXT) or path.startswith(("scripts/", ".ci/")):
            for line, message in check(path, tree.read(path)):
                yield f"{path}:{line}: {message}"
