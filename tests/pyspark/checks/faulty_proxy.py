"""Proxies on loopback that spoil one request of a write, each in turn."""

import contextlib
import itertools
import os
import socket
import socketserver
import threading
from collections.abc import Callable
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler

from pyspark.errors import PySparkException

IS_LONG = "FIRESTEEL_TEST_LONG" in os.environ
# A status is answered after the server has carried the request out.
HTTP_FAULTS = ["lost answer", "repeated", "login page", "403"] + ["lost request", "408", "409", "503"] * IS_LONG


class Proxy(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, handler: type[socketserver.BaseRequestHandler], target_port: int) -> None:
        super().__init__(("127.0.0.1", 0), handler)
        self.target_port = target_port
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.faults: dict[int, str] = {}
        self.numbers = itertools.count()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def next_fault(self, request: object) -> str:
        fault = self.faults.pop(next(self.numbers), "")
        if fault:
            print(fault, request)
        return fault

    def sweep(self, fault: str, add_rows: Callable[[], object], count_rows: Callable[[], int]) -> None:
        """`add_rows` adds two. Afterwards both are there or, only if it has failed, none."""
        self.numbers = itertools.count()
        add_rows()
        requests = next(self.numbers)
        assert requests > 0, "no request has passed the proxy"

        count = count_rows()
        # A fault may leave work that moves the next write's last requests.
        for step in range(requests + 3 * IS_LONG):
            self.numbers = itertools.count()
            self.faults = {step: fault}
            try:
                add_rows()
                allowed = [count + 2]
            except PySparkException as error:
                print("   ", error)
                allowed = [count, count + 2]
                assert not self.faults, "it has failed without a fault"

            self.faults = {}
            count = count_rows()
            assert count in allowed, f"{count} rows after step {step}, and not {allowed}"


class HttpHandler(BaseHTTPRequestHandler):
    server: Proxy

    def forward(self, body: bytes) -> tuple[int, dict[str, str], bytes]:
        with contextlib.closing(HTTPConnection("127.0.0.1", self.server.target_port)) as target:
            target.request(self.command, self.path, body, dict(self.headers))
            answer = target.getresponse()
            return answer.status, {name.lower(): value for name, value in answer.getheaders()}, answer.read()

    def serve(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        counts = IS_LONG or self.command not in ("GET", "HEAD")
        fault = self.server.next_fault(self.requestline) if counts else ""

        for _ in range({"lost request": 0, "login page": 0, "repeated": 2}.get(fault, 1)):
            status, headers, content = self.forward(body)
        if fault.startswith("lost"):
            return
        if fault == "login page" or fault.isdigit():
            status = int(fault) if fault.isdigit() else 200
            headers = {"content-type": "text/html"}
            content = b"<html>Sign in</html>"

        self.send_response_only(status)
        for name, value in ({"content-length": str(len(content))} | headers).items():
            if name not in ("transfer-encoding", "connection"):
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve


class PostgresHandler(socketserver.BaseRequestHandler):
    """Without TLS. A request is what the client sends in one piece."""

    server: Proxy
    fault = ""

    def handle(self) -> None:
        with socket.create_connection(("127.0.0.1", self.server.target_port)) as target, contextlib.suppress(OSError):
            for end in (target, self.request):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.pass_answers, args=(target,), daemon=True).start()

            while data := self.request.recv(1 << 16):
                if not self.fault and (IS_LONG or b"COMMIT" in data):
                    self.fault = self.server.next_fault(data[:80])
                if self.fault == "lost request":
                    break
                target.sendall(data)
            target.shutdown(socket.SHUT_RDWR)

    def pass_answers(self, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while (data := target.recv(1 << 16)) and not self.fault:
                self.request.sendall(data)
            if self.fault == "pooler error":
                fields = b"SFATAL\0C08P01\0Mserver conn crashed?\0\0"
                self.request.sendall(b"E" + (len(fields) + 4).to_bytes(4, "big") + fields)
        with contextlib.suppress(OSError):
            self.request.shutdown(socket.SHUT_RDWR)
