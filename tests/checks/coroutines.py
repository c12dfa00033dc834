"""Finds capturing lambdas that are coroutines: their captures are destroyed while they still run."""

from cpp_source import parse

SUSPENDS = {"co_await", "co_return", "co_yield"}


def is_coroutine(body):
    return any(token.text in SUSPENDS for token in own(body))


def own(items):
    """All tokens of a function's body except those of lambdas in it."""
    for token in items:
        yield token
        if not (token.text == "{" and token.role in ("lambda", "type")):
            yield from own(token.inside)


def check(text):
    """Returns (line, message) for each finding in the text of one file."""
    items, _ = parse(text)
    return [(token.capture.line, "a capturing lambda is a coroutine: the captures die before it; pass parameters")
            for item in items for token in item.words()
            if token.text == "{" and token.role == "lambda" and token.capture.inside and is_coroutine(token.inside)]


def run(tree):
    for path in tree.files(".cc", ".h"):
        for line, message in check(tree.read(path)):
            yield f"{path}:{line}: {message}"
