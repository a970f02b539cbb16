"""A REST catalog for tests. pyiceberg parses each request, checks its requirements and applies its updates."""

import json
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, unquote, urlsplit

from pyiceberg.catalog import MetastoreCatalog
from pyiceberg.catalog.rest import CreateTableRequest
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.table import CommitTableRequest
from pyiceberg.table.metadata import new_table_metadata
from pyiceberg.table.update import update_table_metadata

CREDENTIAL = "client:not-for-logs"


class Refusal(Exception):
    pass


class Catalog:
    def __init__(self, warehouse):
        self.warehouse, self.namespaces, self.tables, self.lock = warehouse, {}, {}, threading.Lock()
        self.token = "first"
        # The status with which the next commit is answered, after it has been applied.
        self.next_answer = None
        self.has_transactions = True
        self.overrides = {"prefix": "main"}
        # The statuses with which the next requests for a table are refused.
        self.refusals = []
        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        server.catalog = self
        self.uri = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def stored(self, metadata):
        file = Path(f"{metadata.location}/metadata/{uuid.uuid4()}.metadata.json")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(metadata.model_dump_json())
        return metadata, str(file)

    def answer(self, metadata, file=None):
        return {"metadata": json.loads(metadata.model_dump_json()), "metadata-location": file}

    def commit(self, changes):
        new = {}
        for change in map(CommitTableRequest.model_validate, changes):
            key = (".".join(change.identifier.namespace.root), change.identifier.name)
            old, file = self.tables.get(key, (None, None))
            try:
                for requirement in change.requirements:
                    requirement.validate(old)
            except CommitFailedException as error:
                raise Refusal(409, str(error)) from error
            base = old or MetastoreCatalog._empty_table_metadata()
            new[key] = self.stored(update_table_metadata(base, change.updates, old is None, file))
        self.tables |= new
        if status := self.next_answer:
            self.next_answer = None
            raise Refusal(status, "the answer is lost")
        return self.answer(*new[key])

    def create(self, namespace, body):
        request = CreateTableRequest.model_validate({"location": None, **body})
        if (namespace, request.name) in self.tables:
            raise Refusal(409, "it exists")
        location = request.location or f"{self.warehouse}/{uuid.uuid4()}"
        metadata = new_table_metadata(
            request.table_schema, request.partition_spec, request.write_order, location, request.properties
        )
        if request.stage_create:
            return self.answer(metadata)
        self.tables[namespace, request.name] = self.stored(metadata)
        return self.answer(*self.tables[namespace, request.name])

    def route(self, method, path, query, body):
        match method, path:
            case "GET", ["config"]:
                return {"defaults": {}, "overrides": self.overrides}
            case "POST", ["main", "transactions", "commit"] if self.has_transactions:
                return self.commit(body["table-changes"])
            case "POST", ["main", "tables", "rename"]:
                old, new = ((".".join(body[end]["namespace"]), body[end]["name"]) for end in ["source", "destination"])
                self.tables[new] = self.tables.pop(old)
                return {}
            case "GET", ["main", "namespaces"]:
                return {"namespaces": [name.split(".") for name in self.namespaces]}
            case "POST", ["main", "namespaces"] if ".".join(body["namespace"]) in self.namespaces:
                raise Refusal(409, "it exists")
            case "POST", ["main", "namespaces"]:
                self.namespaces[".".join(body["namespace"])] = body.get("properties", {})
                return body
            case _, ["main", "namespaces", namespace, *rest] if namespace in self.namespaces:
                return self.route_in(namespace, method, rest, query, body)
        raise Refusal(404, "there is no such thing")

    def route_in(self, namespace, method, path, query, body):
        if self.refusals:
            raise Refusal(self.refusals.pop(), "it is busy")
        match method, path:
            case "GET", []:
                return {"namespace": namespace.split("."), "properties": self.namespaces[namespace]}
            case "DELETE", []:
                return self.namespaces.pop(namespace)
            case "GET", ["tables"]:
                at = int(query.get("pageToken", [0])[0])
                names = [{"namespace": [own], "name": name} for own, name in self.tables if own == namespace]
                return {"identifiers": names[at : at + 1], "next-page-token": str(at + 1) if names[at + 1 :] else None}
            case "POST", ["tables"]:
                return self.create(namespace, body)
            case "POST", ["tables", _]:
                return self.commit([body])
            case "GET", ["tables", name] if (namespace, name) in self.tables:
                return self.answer(*self.tables[namespace, name])
            case "DELETE", ["tables", name] if self.tables.pop((namespace, name), None):
                return {}
        raise Refusal(404, "there is no such table")


class Handler(BaseHTTPRequestHandler):
    def serve(self):
        catalog, url = self.server.catalog, urlsplit(self.path)
        path = [unquote(name).replace("\x1f", ".") for name in url.path.split("/")[2:]]
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        try:
            with catalog.lock:
                if path == ["oauth", "tokens"]:
                    given = ":".join(parse_qs(body)[key][0] for key in ["client_id", "client_secret"])
                    if given != CREDENTIAL:
                        raise Refusal(401, f"{given} is unknown")
                    status, answer = 200, {"access_token": catalog.token, "token_type": "bearer"}
                elif self.headers.get("Authorization") != f"Bearer {catalog.token}":
                    raise Refusal(401, "the token has expired")
                else:
                    status, answer = (
                        200,
                        catalog.route(self.command, path, parse_qs(url.query), json.loads(body or "0")),
                    )
        except Refusal as refusal:
            status, message = refusal.args
            answer = {"error": {"message": message, "type": "Refusal", "code": status}}
        content = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_DELETE = serve

    def log_message(self, *_):
        pass
