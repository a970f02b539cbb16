"""A schema registry or a token endpoint, on loopback."""

import base64
import contextlib
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


@contextlib.contextmanager
def serving(login, answers, tls=None):
    """Yields its URL. `login` is USER:PASSWORD or a token. `answers` has JSON by paths, and may grow."""
    expected = f"Basic {base64.b64encode(login.encode()).decode()}" if ":" in login else f"Bearer {login}"

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.rfile.read(int(self.headers["Content-Length"] or 0))
            path = self.path.partition("?")[0]
            status, answer = (200, answers[path]) if path in answers else (404, {"error_code": 40403})
            if self.headers["Authorization"] != expected:
                status, answer = 401, {}
            self.send_response(status)
            self.send_header("Content-Length", str(len(json.dumps(answer))))
            self.end_headers()
            self.wfile.write(json.dumps(answer).encode())

        do_POST = do_GET

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}"
        server.shutdown()
