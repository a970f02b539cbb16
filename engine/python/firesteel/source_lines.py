"""The line of a script that has started a job, as the web UI shows it to everybody who may view the application."""

import functools
import io
import linecache
import tokenize
from types import FrameType

CHARS_MAX = 500
# Python 3.12 and 3.14 have tokens of their own for the text of f-strings and t-strings.
TEXT = {getattr(tokenize, name, None) for name in ("FSTRING_MIDDLE", "TSTRING_MIDDLE")}


def of(frame: FrameType | None) -> str:
    """Any string or comment may hold a secret, so none is shown. Empty if the source is not to be had."""
    if frame is None or not frame.f_lineno:
        return ""
    lines = _masked("".join(linecache.getlines(frame.f_code.co_filename)))
    line = lines[frame.f_lineno - 1] if frame.f_lineno <= len(lines) else ""
    return line.strip()[:CHARS_MAX].encode(errors="replace").decode()


@functools.lru_cache(maxsize=16)
def _masked(source: str) -> list[str]:
    """The whole file is read, because a line may begin inside a string."""
    lines = source.split("\n")
    try:
        tokens = list(tokenize.generate_tokens(io.StringIO(source).readline))
    except (tokenize.TokenError, SyntaxError, ValueError):
        return []
    for token in reversed(tokens):
        if token.type == tokenize.COMMENT:
            mask = ""
        elif token.type == tokenize.STRING:
            mask = '"…"'
        elif token.type in TEXT:
            mask = "…"
        else:
            continue
        (first, start), (last, end) = token.start, token.end
        if first == last:
            lines[first - 1] = lines[first - 1][:start] + mask + lines[first - 1][end:]
        else:
            between = [""] * (last - first - 1)
            lines[first - 1 : last] = [lines[first - 1][:start] + mask, *between, mask + lines[last - 1][end:]]
    return lines
