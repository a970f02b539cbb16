"""A broker that only lets clients log in, and keeps their tokens."""

import base64
import re
import socketserver
import struct
import threading
from email.message import Message
from urllib.parse import urlsplit

from .s3 import secret_of
from .server import Request

METADATA = 3
SASL_HANDSHAKE = 17
API_VERSIONS = 18
SASL_AUTHENTICATE = 36
UNSUPPORTED_VERSION = 35


class Broker(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Login)
        self.tokens: list[str] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Login(socketserver.StreamRequestHandler):
    server: Broker

    def handle(self) -> None:
        while size := self.rfile.read(4):
            request = self.rfile.read(int.from_bytes(size, "big"))
            kind, version = struct.unpack(">hh", request[:4])
            if kind == API_VERSIONS:
                versions = [METADATA, 0, 0, SASL_HANDSHAKE, 0, 1, API_VERSIONS, 0, 0, SASL_AUTHENTICATE, 0, 0]
                answer = struct.pack(">hi12h", UNSUPPORTED_VERSION if version else 0, 4, *versions)
            elif kind == SASL_HANDSHAKE:
                answer = struct.pack(">hih11s", 0, 1, 11, b"OAUTHBEARER")
            else:
                self.server.tokens += re.findall("auth=Bearer ([\\w-]+)", request.decode(errors="replace"))
                answer = struct.pack(">hhi", 58, -1, 0)
            self.wfile.write(struct.pack(">i", len(answer) + 4) + request[4:8] + answer)


def checked_claims(token: str) -> dict[str, str]:
    """The parameters of the presigned URL that a token is."""
    url = urlsplit(base64.urlsafe_b64decode(token + "===").decode())
    claims = Request("GET", f"/?{url.query}", Message(), b"").query
    signed = [pair for pair in url.query.split("&") if not pair.startswith(("X-Amz-Signature", "User-Agent"))]

    headers = Message()
    headers["host"] = url.netloc
    headers["x-amz-date"] = claims["X-Amz-Date"]
    headers["Authorization"] = f"Credential={claims['X-Amz-Credential']}, SignedHeaders=host"
    request = Request("GET", f"/?{'&'.join(signed)}", headers, b"")
    assert request.signature(secret_of(request.signer)) == claims["X-Amz-Signature"]
    return claims
