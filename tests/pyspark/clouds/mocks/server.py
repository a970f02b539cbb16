"""What the mocks share: a log of requests, and a fault in place of one answer."""

import hashlib
import hmac
import json
import socket
import ssl
import threading
from dataclasses import dataclass, field
from email.message import Message
from enum import Enum
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, quote, unquote, urlsplit
from xml.sax.saxutils import escape


class Fault(Enum):
    DENIED = "denied"
    FAILED = "500"
    FAILED_AFTERWARDS = "carried out, then 500"
    UNANSWERED = "carried out, but unanswered"


@dataclass
class Request:
    method: str
    target: str
    headers: Message
    body: bytes

    @property
    def path(self) -> str:
        return unquote(urlsplit(self.target).path)

    @property
    def query(self) -> dict[str, str]:
        return dict(parse_qsl(urlsplit(self.target).query, keep_blank_values=True))

    @property
    def form(self) -> dict[str, str]:
        return dict(parse_qsl(self.body.decode()))

    @property
    def signer(self) -> str:
        """The key id of AWS's signature."""
        return self.scope[0]

    @property
    def scope(self) -> list[str]:
        return self.signature_part("Credential").split("/")

    def signature_part(self, name: str) -> str:
        return self.headers.get("Authorization", "").partition(f"{name}=")[2].partition(",")[0]

    def is_signed_with(self, secret: str) -> bool:
        """By Signature Version 4, which has to cover all of AWS's headers."""
        names = self.signature_part("SignedHeaders").split(";")
        is_covered = all(name.lower() in names for name in self.headers if name.lower().startswith("x-amz-"))
        return is_covered and self.signature(secret) == self.signature_part("Signature")

    def signature(self, secret: str) -> str:
        names = self.signature_part("SignedHeaders").split(";")
        pairs = sorted((quote(name, safe=""), quote(value, safe="")) for name, value in self.query.items())
        canonical = [
            self.method,
            quote(self.path),
            "&".join(f"{name}={value}" for name, value in pairs),
            "".join(f"{name}:{' '.join(self.headers.get(name, '').split())}\n" for name in names),
            ";".join(names),
            self.headers.get("x-amz-content-sha256") or hashlib.sha256(self.body).hexdigest(),
        ]
        digest = hashlib.sha256("\n".join(canonical).encode()).hexdigest()
        text = ["AWS4-HMAC-SHA256", self.headers["x-amz-date"], "/".join(self.scope[1:]), digest]
        signature = f"AWS4{secret}".encode()
        for part in [*self.scope[1:], "\n".join(text)]:
            signature = hmac.digest(signature, part.encode(), "sha256")
        return signature.hex()

    def __repr__(self) -> str:
        return f"{self.method} {self.headers.get('x-amz-target', self.target)}"


@dataclass
class Answer:
    status: int = 200
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)


class RefusalError(Exception):
    def __init__(self, status: int, code: str, headers: dict[str, str] | None = None) -> None:
        self.status = status
        self.code = code
        self.headers = headers or {}


def as_json(value: object, status: int = 200) -> Answer:
    return Answer(status, json.dumps(value).encode(), {"Content-Type": "application/json"})


def xml(tag: str, *children: str, **fields: object) -> str:
    texts = "".join(f"<{name}>{escape(str(value))}</{name}>" for name, value in fields.items() if value is not None)
    return f"<{tag}>{texts}{''.join(children)}</{tag}>"


def as_xml(document: str, status: int = 200) -> Answer:
    body = f'<?xml version="1.0" encoding="UTF-8"?>\n{document}'
    return Answer(status, body.encode(), {"Content-Type": "application/xml"})


@dataclass
class Traffic:
    """The requests to a group of mocks, which are carried out one at a time."""

    requests: list[Request] = field(default_factory=list)
    # By the number of the request.
    faults: dict[int, Fault] = field(default_factory=dict)
    lock: threading.Lock = field(default_factory=threading.Lock)


class Mock(ThreadingHTTPServer):
    request_queue_size = 128
    denial = RefusalError(403, "AccessDenied")
    failure = RefusalError(500, "InternalError")

    def __init__(self, traffic: Traffic, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.traffic = traffic
        self.address = f"127.0.0.1:{self.server_port}"
        self.url = f"{'https' if tls else 'http'}://{self.address}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def carry_out(self, request: Request) -> Answer:
        raise NotImplementedError

    def refused(self, refusal: RefusalError) -> Answer:
        answer = as_xml(xml("Error", Code=refusal.code, Message=refusal.code), refusal.status)
        answer.headers |= refusal.headers
        return answer

    def answer(self, request: Request) -> Answer | None:
        with self.traffic.lock:
            fault = self.traffic.faults.pop(len(self.traffic.requests), None)
            self.traffic.requests.append(request)
            if fault in (Fault.DENIED, Fault.FAILED):
                return self.refused(self.denial if fault is Fault.DENIED else self.failure)
            try:
                answer = self.carry_out(request)
            except RefusalError as refusal:
                answer = self.refused(refusal)
        if fault is Fault.FAILED_AFTERWARDS:
            return self.refused(self.failure)
        return None if fault else answer


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Mock

    def serve(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        answer = self.server.answer(Request(self.command, self.path, self.headers, body))
        if answer is None:
            self.connection.shutdown(socket.SHUT_RDWR)
            self.close_connection = True
            return

        self.send_response(answer.status)
        for name, value in ({"Content-Length": str(len(answer.body))} | answer.headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else answer.body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

    def log_message(self, *_: Any) -> None:
        pass
