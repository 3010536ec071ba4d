"""Submits a router's federated reward signal to its node, and prints the fleet's latest result.

The node must have the privacy unit `router`. Set ROUTER_NODE_URL, and ROUTER_NODE_TOKEN if the node has a token.
"""
import json
import os
import sys
from datetime import datetime, timezone
from urllib.error import HTTPError, URLError
from urllib.request import Request, urlopen

NODE_URL = os.environ.get("ROUTER_NODE_URL", "http://127.0.0.1:8500")
HEADERS = {"Content-Type": "application/json"}
if os.environ.get("ROUTER_NODE_TOKEN"):
    HEADERS["Authorization"] = "Bearer " + os.environ["ROUTER_NODE_TOKEN"]


def call(method, path, body=None):
    data = None if body is None else json.dumps(body, allow_nan=False).encode()
    try:
        with urlopen(Request(NODE_URL + path, data, HEADERS, method=method), timeout=30) as response:
            return json.loads(response.read() or "null")
    except HTTPError as error:
        if (method, path, error.code) == ("GET", "/v1/signal", 404):
            return None
        sys.exit(f"{method} {path} failed with status {error.code}: {error.read().decode()}")
    except URLError as error:
        sys.exit(f"cannot reach the node: {error.reason}")


# Replace these with your router's statistics for the requests since its last contribution.
statistics = {"example-large:chat": {"requests": 800, "successes": 720, "mean_latency_ms": 1250}}

signal = {
    "schema_version": 1,
    "aggregation_round": 1,  # The node ignores this number and uses the signal in its next round.
    # Use the fleet's cluster hash. The node rejects a hash that your router computed for itself.
    "cluster_hash": call("GET", "/v1/status")["cluster"],
    "participant_count": 1,
    "timestamp": datetime.now(timezone.utc).isoformat(),
    "reward_signals": {
        pair: {
            "success_rate": counts["successes"] / counts["requests"],
            # Latency is in seconds. The node would accept 1250 and clip it to the cluster's bound.
            "avg_latency": counts["mean_latency_ms"] / 1000,
            "total_samples": counts["requests"],
        }
        for pair, counts in statistics.items()
        if counts["requests"] > 0
    },
}
call("PUT", "/v1/signal", signal)
print("submitted:", json.dumps(signal["reward_signals"]))

result = call("GET", "/v1/signal")
print("fleet:", json.dumps(result["signal"]["reward_signals"]) if result else "no round has finished yet")
