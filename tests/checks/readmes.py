"""Every module has a README, and the scripts, links, anchors and commands in the documentation exist."""

import os
import re

# Folders of one or two files, which are explained by their first lines.
SELF_EXPLAINING = {"cmake", ".ci", ".github"}
WITH_README = ("tests/sim", "tests/checks")
# In these files `vortex …` is the program; elsewhere it may be a label in a protocol.
SHOWS_COMMANDS = ("README.md", "tools/README.md", "scripts/README.md", "docs/getting-started/", "docs/guides/", "docs/benchmarks.md")

FENCE = re.compile(r"^```[^\n]*\n(.*?)^```", re.MULTILINE | re.DOTALL)
CODE_SPAN = re.compile(r"`([^`\n]+)`")
SCRIPT = re.compile(r"(?<![\w/.-])((?:scripts|\.ci)/[\w.-]+)")
LINK = re.compile(r"\]\(([^)#:\s]+)(?:#[^)]*)?\)")
ANCHOR_LINK = re.compile(r"\]\(((?:[^)#:\s]+\.md)?)#([^)\s]+)\)")
HEADING = re.compile(r"^#{1,6} +(.+)", re.MULTILINE)
COMMAND = re.compile(r"^\s*(?:\$ )?(?:build/release/bin/)?vortex ((?:[a-z][\w-]*)(?: [a-z][\w-]*)?)", re.MULTILINE)
# Commands are declared by name, or by a function that declares a family of commands.
DECLARED = re.compile(r'(?:\.name = |(?:_command|declare|administration)\(\s*(?:"[A-Z][a-z ]+",\s*)?)"([^"]+)"')


def known_commands(tree):
    names = {"help"}
    for path in tree.files(".cc"):
        if path.startswith("tools/"):
            names.update(DECLARED.findall(tree.read(path)))
    return names


def check_text(path, text, exists, commands):
    """Yields the references of `path` to things that do not exist."""
    code = "\n".join(FENCE.findall(text)) + "\n" + "\n".join(CODE_SPAN.findall(text))
    for script in sorted(set(SCRIPT.findall(code))):
        if not exists(script):
            yield f"{path}: refers to {script}, which does not exist"
    for target in sorted(set(LINK.findall(text))):
        if not exists(os.path.normpath(os.path.join(os.path.dirname(path), target))):
            yield f"{path}: links to {target}, which does not exist"
    for words in sorted(set(COMMAND.findall(code))) if path.startswith(SHOWS_COMMANDS) else []:
        if words not in commands and words.split()[0] not in commands:
            yield f"{path}: shows the unknown command 'vortex {words}'"


def anchors(text):
    """The anchors that forges derive from the headings of a page."""
    found = set()
    for heading in HEADING.findall(FENCE.sub("", text)):
        name = re.sub(r"\]\([^)]*\)|[^\w -]", "", heading.strip().lower()).replace(" ", "-")
        unique, count = name, 0
        while unique in found:
            count += 1
            unique = f"{name}-{count}"
        found.add(unique)
    return found


def check_anchors(pages):
    """Yields the links to missing headings. `pages` maps paths to texts; check_text() reports missing pages."""
    known = {path: anchors(text) for path, text in pages.items()}
    for path, text in pages.items():
        for target, anchor in sorted(set(ANCHOR_LINK.findall(FENCE.sub("", text)))):
            page = os.path.normpath(os.path.join(os.path.dirname(path), target)) if target else path
            if page in known and anchor not in known[page]:
                yield f"{path}: links to {target}#{anchor}, but {page} has no such heading"


def run(tree):
    folders = {path.split("/")[0] for path in tree.paths if "/" in path} - SELF_EXPLAINING
    folders.update(folder for folder in WITH_README if any(path.startswith(folder + "/") for path in tree.paths))
    for folder in sorted(folders):
        if f"{folder}/README.md" not in tree.paths:
            yield f"{folder}/README.md is missing"

    exists = lambda path: os.path.exists(tree.absolute(path))
    commands = known_commands(tree)
    for path in tree.files(".md"):
        yield from check_text(path, tree.read(path), exists, commands)
    yield from check_anchors({path: tree.read(path) for path in tree.files(".md")})
    for script in SCRIPT.findall(tree.read("README.md")):
        if exists(script) and not script.endswith((".txt", ".md")) and not os.access(tree.absolute(script), os.X_OK):
            yield f"README.md: {script} is not executable"
