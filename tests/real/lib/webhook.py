# webhook.py - sends webhook requests with curl.
import concurrent.futures
import http.client
import json
import subprocess
import urllib.parse

import fleet
import needs


def post(url, body="", *headers, options=()):
    """Returns the HTTP status and the outcome, or (0, None) if there is no response."""
    needs.program("curl").check()
    command = ["curl", "-s", "--noproxy", "*", "-w", "%{http_code}", "--data-binary", "@-", *options, url]
    output = subprocess.run(command + [f"-H{header}" for header in headers], input=body, capture_output=True, text=True,
                            timeout=60 * fleet.PATIENCE, check=False).stdout
    return int(output[-3:]), json.loads(output[:-3])["outcome"] if output[:-3] else None


def post_numbers(url, numbers, padding=lambda number: 0):
    """Sends each number once, as delivery id and as the first line of a body, from 8 senders. Returns the HTTP
    statuses, with 0 for no response."""
    parts = urllib.parse.urlsplit(url)

    def send(number):
        connection = http.client.HTTPConnection(parts.netloc, timeout=60 * fleet.PATIENCE)
        try:
            connection.request("POST", parts.path, f"{number}\n{'x' * padding(number)}", {"Idempotency-Key": str(number)})
            return connection.getresponse().status
        except (OSError, http.client.HTTPException):
            return 0
        finally:
            connection.close()

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        return list(pool.map(send, numbers))


def refused(node):
    """Returns the refusals of the only webhook, by HTTP status."""
    [item] = node.ask("hook", "list", status=None)["items"]
    return {int(status): count for status, count in item["refused"].items()}
