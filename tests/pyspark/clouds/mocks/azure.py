"""Azure's blob service of an account with a hierarchical namespace, in which a directory outlives its files."""

import re
import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from urllib.parse import unquote, urlsplit

from .objects import Stored, page
from .server import Answer, Mock, RefusalError, Request, as_xml, xml

IS_FOLDER = "x-ms-meta-hdi_isfolder"


@dataclass
class Container:
    name: str
    blobs: dict[str, Stored] = field(default_factory=dict)
    allows: Callable[[Request], bool] = lambda request: "Authorization" in request.headers
    # It takes no batches, and lists nothing when it is asked to begin at a name.
    is_onelake: bool = False

    def __str__(self) -> str:
        return f"abfss://{self.name}@team.dfs.core.windows.net"

    def put(self, name: str, stored: Stored) -> None:
        self.blobs[name] = stored
        while name := name.rpartition("/")[0]:
            self.blobs.setdefault(name, Stored(b"", {IS_FOLDER: "true"}))

    def get(self, name: str) -> Stored:
        if name not in self.blobs:
            raise RefusalError(404, "BlobNotFound")
        return self.blobs[name]

    def delete(self, name: str) -> None:
        self.get(name)
        if any(other.startswith(f"{name}/") for other in self.blobs):
            raise RefusalError(409, "DirectoryIsNotEmpty")
        del self.blobs[name]


class Azure(Mock):
    containers: dict[str, Container]

    def server_activate(self) -> None:
        super().server_activate()
        self.containers = {}

    def new_container(self) -> Container:
        container = Container(f"c{uuid.uuid4().hex[:12]}")
        self.containers[container.name] = container
        return container

    def carry_out(self, request: Request) -> Answer:
        container_name, _, name = request.path[1:].partition("/")
        container = self.containers[container_name]
        if not container.allows(request):
            raise RefusalError(403, "AuthorizationPermissionMismatch")

        if request.query.get("comp") == "list":
            return list_blobs(container, request.query)
        if request.query.get("comp") == "batch":
            return delete_batch(container, request)
        if request.method == "DELETE":
            container.delete(name)
            return Answer(202)
        if request.method != "PUT":
            return container.get(name).read(request)

        if request.headers["If-None-Match"] == "*" and name in container.blobs:
            raise RefusalError(409, "BlobAlreadyExists")
        source = request.headers["x-ms-copy-source"]
        stored = Stored(container.get(name_in(source)).content if source else request.body)
        container.put(name, stored)
        headers = {"ETag": stored.etag, "Last-Modified": stored.date, "x-ms-copy-status": "success"}
        return Answer(202 if source else 201, headers=headers)


def name_in(address: str) -> str:
    return unquote(urlsplit(address).path).split("/", 2)[2]


def list_blobs(container: Container, query: dict[str, str]) -> Answer:
    delimiter = query.get("delimiter", "")
    # With a delimiter, a directory is a prefix, even if it is empty.
    keys = [name + delimiter * (IS_FOLDER in stored.headers) for name, stored in container.blobs.items()]
    keys = [key for key in keys if key != query.get("prefix") and key >= query.get("startFrom", "")]
    if container.is_onelake and "startFrom" in query:
        keys = []
    size = int(query.get("maxresults", 5000))
    names, has_more = page(keys, query.get("prefix", ""), delimiter, query.get("marker", ""), size)

    def entry(name: str) -> str:
        if names[name]:
            return xml("BlobPrefix", Name=name)
        stored = container.blobs[name]
        properties = {
            "Last-Modified": stored.date,
            "Etag": stored.etag,
            "ResourceType": "directory" if IS_FOLDER in stored.headers else "file",
            "Content-Length": len(stored.content),
            "Content-Type": "application/octet-stream",
        }
        return xml("Blob", xml("Properties", **properties), Name=name)

    blobs = xml("Blobs", *(entry(name) for name in sorted(names, key=names.__getitem__)))
    marker = max(names) if has_more else None
    return as_xml(xml("EnumerationResults", blobs, Prefix=query.get("prefix"), NextMarker=marker))


def delete_batch(container: Container, request: Request) -> Answer:
    if container.is_onelake:
        raise RefusalError(400, "UnsupportedQueryParameter")

    parts = ""
    for number, address in enumerate(re.findall(r"^DELETE (\S+)", request.body.decode(), re.MULTILINE)):
        try:
            container.delete(name_in(address))
            status = "202 Accepted"
        except RefusalError as refusal:
            status = f"{refusal.status} {refusal.code}"
        parts += (
            f"--part\r\nContent-Type: application/http\r\nContent-ID: {number}\r\n\r\nHTTP/1.1 {status}\r\n\r\n\r\n"
        )
    return Answer(202, f"{parts}--part--\r\n".encode(), {"Content-Type": "multipart/mixed; boundary=part"})
