"""Reads the commands of a page, and compares output. guides_test.py describes the notation."""

import dataclasses
import os
import re
import shlex
import sys

SOURCE = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))
PART = re.compile(r"^ *<!-- (?P<mark>[a-z ]+?)(?:: (?P<value>.*?))? -->$"
                  r"|^(?P<indent> *)```(?P<language>[^\n]*)\n(?P<block>.*?)^ *```", re.MULTILINE | re.DOTALL)
PROMPT = re.compile(r"([a-z][a-z0-9-]*)?\$ +(.*)", re.DOTALL)
MARKS = ("not run", "run by", "needs", "eventually", "file")


@dataclasses.dataclass
class Step:
    line: int
    machine: str
    command: str
    shown: bool = False
    output: list = dataclasses.field(default_factory=list)
    needs: tuple = ()
    eventually: bool = False

    @property
    def status(self):
        stated = re.search(r"# exit status (\d+)$", self.command)
        return int(stated[1]) if stated else 0


def step_of(line, text, shown=False):
    prompt = PROMPT.match(text) or PROMPT.match("$ " + text)
    return Step(line, prompt[1] or "alpha", prompt[2], shown)


def continues(command):
    document = re.search(r"(?<!<)<<-? ?['\"]?(\w+)", command)
    return command.endswith("\\") or (document and not command.endswith("\n" + document[1]))


def console_steps(first, lines):
    steps = []
    for number, line in enumerate(lines, first):
        if steps and continues(steps[-1].command):
            steps[-1].command += "\n" + line
        elif PROMPT.match(line):
            steps.append(step_of(number, line, shown=True))
        elif not steps or re.match(r"[a-z]+# ", line):
            raise ValueError("commands begin with '$ ' or 'MACHINE$ '")
        elif line.strip():
            steps[-1].output.append(line)
    return steps


def block_steps(number, part, marks):
    lines = [line.removeprefix(part["indent"]) for line in part["block"].splitlines()]
    if "file" in marks:
        step, content = step_of(number, marks["file"]), shlex.quote("\n".join(lines))
        step.command = f"mkdir -p $(dirname {step.command}) && echo {content} >{step.command}"
        return [step]
    if part["language"] == "console":
        return console_steps(number + 1, lines)
    if part["language"] in ("", "sh", "bash", "shell") or any(PROMPT.match(line) for line in lines):
        raise ValueError("nothing runs this block: make it ```console, mark it, or name its language, such as ```text")
    return []


def add_mark(marks, mark, value):
    if mark not in MARKS or (not value and mark != "eventually"):
        raise ValueError(f"the comment '{mark}' is unknown or incomplete")
    if mark == "run by" and not os.path.exists(os.path.join(SOURCE, value.split()[0])):
        raise ValueError(f"{value} does not exist")
    marks[mark] = value


def read_steps(page):
    """What is to be executed, in order. Exits if the page has commands that are neither that nor marked."""
    with open(page, encoding="utf-8") as file:
        text = file.read()
    steps, marks = [], {}
    for part in PART.finditer(text):
        number = text.count("\n", 0, part.start()) + 1
        try:
            if part["mark"] not in (None, "setup"):
                add_mark(marks, part["mark"], part["value"])
            elif "not run" not in marks and "run by" not in marks:
                for step in [step_of(number, part["value"])] if part["mark"] else block_steps(number, part, marks):
                    step.needs, step.eventually = tuple(marks.get("needs", "").split()), "eventually" in marks
                    steps.append(step)
        except ValueError as error:
            sys.exit(f"{page}:{number}: {error}")
        if not part["mark"]:
            marks = {}
    return steps


def shape(line):
    """The line without varying parts: numbers, times, sizes, ids. A time can be "9s" or "1m 9s", an id "abcdefab"."""
    words = re.sub(r"\b(B|KiB|MiB|GiB|TiB)\b", "0", line).split()
    words = ["…" if "…" in word else "#" if re.search(r"\d|^[a-f]{8}$", word) else word for word in words]
    return re.sub("#( #)+", "#", " ".join(words))


def matches(wanted, printed):
    pattern = ""
    for line in map(shape, wanted):
        pattern += r"(?:.*\n)*" if line == "…" else ".*".join(re.escape(text.strip()) for text in line.split("…")) + r"\n"
    return bool(re.fullmatch(pattern, "".join(shape(line) + "\n" for line in printed.splitlines() if line.strip())))
