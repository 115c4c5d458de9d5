# webhook.py - sends webhook requests with curl.
import json
import subprocess

import fleet


def post(url, body="", *headers, options=()):
    """Returns the HTTP status and the outcome, or (0, None) if there is no response."""
    command = ["curl", "-s", "--noproxy", "*", "-w", "%{http_code}", "--data-binary", "@-", *options, url]
    output = subprocess.run(command + [f"-H{header}" for header in headers], input=body, capture_output=True, text=True,
                            timeout=60 * fleet.PATIENCE, check=False).stdout
    return int(output[-3:]), json.loads(output[:-3])["outcome"] if output[:-3] else None


def refused(node):
    """Returns the refusals of the only webhook, by HTTP status."""
    [item] = node.ask("hook", "list", status=None)["items"]
    return {int(status): count for status, count in item["refused"].items()}
