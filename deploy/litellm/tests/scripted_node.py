"""A server that records requests, and responds with a list of statuses."""

import contextlib
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *args):
        pass

    def do_POST(self):
        body, node = self.rfile.read(int(self.headers["content-length"] or 0)), self.server
        node.requests.append(SimpleNamespace(path=self.path, token=self.headers["authorization"], body=body))
        self.send_response(node.statuses[min(len(node.requests), len(node.statuses)) - 1])
        self.send_header("location", "/moved")
        self.send_header("content-length", "0")
        self.end_headers()

    do_GET = do_POST


@contextlib.contextmanager
def start_node(*statuses):
    """The last status repeats."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as node:
        node.statuses, node.requests, node.url = statuses, [], f"http://127.0.0.1:{node.server_port}"
        threading.Thread(target=node.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield node
        finally:
            node.shutdown()
