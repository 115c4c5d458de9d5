# web_receiver.py - an HTTP server that records the requests of jobs and alert channels.
import http.server
import threading


class Web(http.server.ThreadingHTTPServer):
    """An HTTP server that records requests and responds with `status`."""
    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), WebHandler)
        self.got, self.status = [], 200
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_address[1]}"
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=(0.1,), daemon=True).start()

    def at(self, path):
        return [request for request in self.got if request["path"] == path]

    def titles(self, path="/topic"):
        return [request["headers"]["Title"] for request in self.at(path)]


class WebHandler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        status = self.server.status
        if status == 200:
            self.server.got.append({"method": self.command, "path": self.path, "headers": self.headers, "body": body})
        self.send_response(status)
        self.send_header("Content-Length", "0")  # Debian 13's curl fails if a TLS reply ends only by a closed socket
        self.end_headers()

    do_GET = do_POST

    def log_message(self, *_):
        pass
