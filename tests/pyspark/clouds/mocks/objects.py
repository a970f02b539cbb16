"""Objects by their keys, as S3 and Azure's blob service both keep them."""

import hashlib
import time
from dataclasses import dataclass, field
from email.utils import formatdate

from .server import Answer, RefusalError, Request


@dataclass
class Stored:
    content: bytes
    # Of the request that has created it, in lower case.
    headers: dict[str, str] = field(default_factory=dict)
    modified: float = field(default_factory=time.time)

    @property
    def etag(self) -> str:
        return f'"{hashlib.md5(self.content).hexdigest()}"'

    @property
    def date(self) -> str:
        return formatdate(self.modified, usegmt=True)

    def read(self, request: Request) -> Answer:
        if request.headers.get("If-Match", self.etag).strip('"') != self.etag.strip('"'):
            raise RefusalError(412, "PreconditionFailed")
        headers = {"ETag": self.etag, "Last-Modified": self.date}
        headers |= {name: value for name, value in self.headers.items() if "-meta-" in name or name == "content-type"}
        if "Range" not in request.headers:
            return Answer(200, self.content, headers)

        size = len(self.content)
        first, last = request.headers["Range"].removeprefix("bytes=").split("-")
        start = int(first) if first else max(0, size - int(last))
        end = min(size, int(last) + 1) if first and last else size
        if start >= size:
            raise RefusalError(416, "InvalidRange")
        return Answer(206, self.content[start:end], headers | {"Content-Range": f"bytes {start}-{end - 1}/{size}"})


def page(keys: list[str], prefix: str, delimiter: str, after: str, size: int) -> tuple[dict[str, bool], bool]:
    """The names of one page, each with whether it is a common prefix, and whether more follow."""
    names: dict[str, bool] = {}
    for key in sorted(key for key in keys if key.startswith(prefix) and key > after):
        head, found, _ = key[len(prefix) :].partition(delimiter) if delimiter else (key[len(prefix) :], "", "")
        name = prefix + head + found
        if name == after or name in names:
            continue
        if len(names) == size:
            return names, True
        names[name] = bool(found)
    return names, False
