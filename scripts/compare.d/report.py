"""Makes the table and the chart from the results."""

import json
import math
import statistics
from xml.sax.saxutils import escape

from rows import ROWS
from systems import SYSTEMS

# These colours can be read on white and on black.
GREY, OURS, OURS_TOO, PEER = "#737d88", "#2f81f7", "#79b0f8", "#9198a1"
COLUMNS, PANEL_WIDTH, NAME_WIDTH, BAR_WIDTH, LINE_HEIGHT = 3, 300, 86, 140, 15


class BadResults(Exception):
    pass


def read_lines(path):
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        try:
            yield json.loads(line)
        except ValueError as error:
            raise BadResults(f"line {number} of {path} is damaged") from error


class Results:
    def __init__(self, path, systems, rows):
        self.lines = [line for line in read_lines(path) if line["system"] in systems and line["row"] in rows]
        self.systems = [name for name in SYSTEMS if any(line["system"] == name for line in self.lines)]
        # Rounds with other sizes have other labels, and so rows of their own.
        self.rows = sorted({(line["row"], line["label"]) for line in self.lines}, key=lambda row: (list(ROWS).index(row[0]), row[1]))

    def of(self, system, label):
        return [line for line in self.lines if line["system"] == system and line["label"] == label]

    def median(self, system, label):
        values = [line["value"] for line in self.of(system, label) if "value" in line]
        return statistics.median(values) if values else None

    def text(self, system, label):
        lines, median = self.of(system, label), self.median(system, label)
        failures = sum("error" in line and line["code"] != "unsupported" for line in lines)
        if median is not None:
            return figure(median) + (f" ({failures} failed)" if failures else "")
        return "failed" if failures else "not supported" if lines else ""

    def ratio(self, system, row, label):
        """Above 1, the system is better than the best peer with as many nodes."""
        ours = self.median(system, label)
        peers = [value for name in self.peers_of(system) if (value := self.median(name, label))]
        if not ours or not peers:
            return None
        return min(peers) / ours if row.less_is_better else ours / max(peers)

    def peers_of(self, system):
        return [name for name in self.systems if not SYSTEMS[name].is_ours and SYSTEMS[name].nodes == SYSTEMS[system].nodes]

    def leading_peers(self, label):
        """Those that are faster than we are with their redundancy. Small objects have copies with any code."""
        for peer in (name for name in self.systems if not SYSTEMS[name].is_ours):
            ours = [name for name in self.systems if SYSTEMS[name].is_ours and not SYSTEMS[name].is_earlier
                    and peer in self.peers_of(name) and self.median(name, label)]
            equal = [name for name in ours if SYSTEMS[name].redundancy == SYSTEMS[peer].redundancy]
            if ours and (self.median(peer, label) or 0) > self.median((equal or ours)[0], label):
                yield SYSTEMS[peer].title

    def versions(self, system):
        return ", ".join(sorted({line["version"] for line in self.lines if line["system"] == system}))

    def rounds(self):
        counts = {len(self.of(system, label)) for system in self.systems for _, label in self.rows} - {0} or {0}
        return "1 round" if counts == {1} else " to ".join(map(str, sorted({min(counts), max(counts)}))) + " rounds"


def figure(value):
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def ratio_cell(results, system, row, label):
    ratio = results.ratio(system, row, label)
    goal = {"vortex-coded": row.coded_goal, "vortex-single": row.single_goal, "vortex-before": None}.get(system, row.goal)
    if ratio is None:
        return ""
    return f"**{figure(ratio)}**" if goal and ratio < goal else figure(ratio)


def conditions(results):
    tls = ' "With TLS" means between the nodes.' if "vortex-tls" in results.systems else ""
    return f"All nodes on one machine, three unless one is named; medians of {results.rounds()}. × 64 means 64 connections.{tls}"


def table(results):
    systems = [SYSTEMS[name] for name in results.systems]
    ours = [name for name in results.systems if SYSTEMS[name].is_ours]
    compared = [name for name in ours if results.peers_of(name)]
    empty = [""] * (len(compared) + 1) if compared else []
    ratios = ["ratio" if name == "vortex" else f"ratio {SYSTEMS[name].title}" for name in compared] + ["goal for the ratio"]
    lines = [["", *(system.title for system in systems), *ratios[:len(empty)]],
             ["---", *["---:"] * (len(systems) + len(empty))],
             ["version", *map(results.versions, results.systems), *empty],
             ["redundancy", *(system.redundancy for system in systems), *empty],
             ["synced before the answer", *("yes" if system.syncs else "no" for system in systems), *empty]]
    for name, label in results.rows:
        row = ROWS[name]
        goals = (("vortex", "", row.goal), ("vortex-coded", "with 2+1 ", row.coded_goal), ("vortex-single", "one node ", row.single_goal))
        goal = "; ".join(f"{words}{value}" for system, words, value in goals if value and system in compared)
        lines.append([f"{label}, {row.unit}", *(results.text(system, label) for system in results.systems),
                      *(ratio_cell(results, system, row, label) for system in compared), *([goal] if compared else [])])
    others = statistics.median([line["run"]["other_cores"] for line in results.lines if "run" in line] or [0])
    notes = [conditions(results), f"Other processes and the kernel used {max(others, 0):.0%} of a core."]
    if compared:
        notes.append("A ratio above 1 is better than the best peer of the row, and a bold one misses its goal.")
        behind = [f"{label} ({', '.join(peers)})" for name, label in results.rows
                  if not ROWS[name].less_is_better and (peers := list(results.leading_peers(label)))]
        notes.append(f"Rows in which a peer is faster with equal redundancy: {'; '.join(behind) or 'none'}.")
    return "".join(f"| {' | '.join(line)} |\n" for line in lines) + "".join(f"\n{note}" for note in notes) + "\n"


def svg_text(x, y, text, attributes=""):
    return f'<text x="{x:.0f}" y="{y}" {attributes}>{escape(text)}</text>'


def panel(results, systems, row, label, x, y):
    yield svg_text(x, y, label, 'font-weight="bold"')
    yield svg_text(x + NAME_WIDTH, y + LINE_HEIGHT - 1, row.unit + (", less is better" if row.less_is_better else ""), 'font-size="10"')
    longest = max(results.median(system, label) or 0 for system in systems) or 1
    for line, system in enumerate(systems, 2):
        base, width = y + line * LINE_HEIGHT, (results.median(system, label) or 0) / longest * BAR_WIDTH
        colour = OURS if system == "vortex" else OURS_TOO if SYSTEMS[system].is_ours else PEER
        yield svg_text(x, base, SYSTEMS[system].title)
        yield f'<rect x="{x + NAME_WIDTH}" y="{base - 10}" width="{width:.1f}" height="11" fill="{colour}"/>'
        yield svg_text(x + NAME_WIDTH + width + 4, base, results.text(system, label))


def chart(results):
    """A panel for each row, with a bar for each system of three nodes that runs all rows."""
    systems = [name for name in results.systems if SYSTEMS[name].lists and SYSTEMS[name].nodes == 3]
    rows = results.rows if systems else []
    notes = [conditions(results)]
    for syncs, words in ((True, "Synced before the answer"), (False, "Not synced")):
        if titles := [f"{system.title} ({system.redundancy})" for system in map(SYSTEMS.get, systems) if system.syncs == syncs]:
            notes.append(f"{words}: {', '.join(titles)}.")
    parts = [svg_text(8, (line + 1) * LINE_HEIGHT + 2, note) for line, note in enumerate(notes)]
    top, panel_height = (len(notes) + 3) * LINE_HEIGHT, (len(systems) + 3) * LINE_HEIGHT
    for index, (name, label) in enumerate(rows):
        parts += panel(results, systems, ROWS[name], label, 8 + index % COLUMNS * PANEL_WIDTH, top + index // COLUMNS * panel_height)
    width, height = COLUMNS * PANEL_WIDTH, top + math.ceil(len(rows) / COLUMNS) * panel_height - LINE_HEIGHT
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" role="img" '
                      f'font-family="Helvetica, Arial, sans-serif" font-size="12" fill="{GREY}">',
                      "<title>S3 on VortexNetFS and on other object stores</title>", *parts, "</svg>\n"])
