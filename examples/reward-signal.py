"""Submits a router's federated reward signal to its node, and prints the fleet's latest result.

Usage: reward-signal.py [MODEL:TASK] [--dir FLEET]
Set ROUTER_NODE_URL, and ROUTER_NODE_TOKEN unless the node belongs to a trial in the working directory or in --dir.
"""
import argparse
import json
import os
import sys
from collections import defaultdict
from datetime import datetime, timezone
from pathlib import Path
from urllib.error import HTTPError, URLError
from urllib.request import HTTPRedirectHandler, ProxyHandler, Request, build_opener

parser = argparse.ArgumentParser()
parser.add_argument("pair", nargs="?", default="example-large:writing")
parser.add_argument("--dir", default=os.environ.get("SECAGG_FLEET_DIR", "fleet"))
ARGS = parser.parse_args()
PAIR = ARGS.pair
NODE_URL = os.environ.get("ROUTER_NODE_URL", "http://127.0.0.1:8500")
# Ignore HTTP_PROXY and redirects, because another server would receive the data or the token.
NO_REDIRECTS = HTTPRedirectHandler()
NO_REDIRECTS.redirect_request = lambda *_: None
OPENER = build_opener(ProxyHandler({}), NO_REDIRECTS)
HEADERS = {"Content-Type": "application/json"}


def call(method, path, body=None):
    data = None if body is None else json.dumps(body, allow_nan=False).encode()
    try:
        with OPENER.open(Request(NODE_URL + path, data, HEADERS, method=method), timeout=30) as response:
            return json.loads(response.read() or "null")
    except HTTPError as error:
        if (method, path, error.code) == ("GET", "/v1/signal", 404):
            return None
        sys.exit(f"{method} {path} failed with status {error.code}: {error.read().decode()}")
    except URLError as error:
        sys.exit(f"cannot reach the node: {error.reason}")


def list_trial_tokens():
    """Yields the tokens of the trials that have a node at NODE_URL. Your own router does not need this function."""
    for file in [*Path(ARGS.dir).glob("nodes/*/token.key"), *Path().glob("*/nodes/*/token.key")]:
        try:
            # A link or another user's file could make this example send any of your secrets.
            if file.is_symlink() or (hasattr(os, "getuid") and file.stat().st_uid != os.getuid()):
                continue
            if NODE_URL == f"http://127.0.0.1:{json.loads(file.with_name('router-node.json').read_text())['port']}":
                yield file.read_text().strip()
        except (OSError, ValueError, KeyError):
            continue


if os.environ.get("ROUTER_NODE_TOKEN"):
    HEADERS["Authorization"] = "Bearer " + os.environ["ROUTER_NODE_TOKEN"]
else:
    for token in list_trial_tokens():  # Several trials can have the same ports, but only one of them runs.
        HEADERS["Authorization"] = "Bearer " + token
        if call("GET", "/v1/session")["login"]:
            break

# Start a period before its first request. A long-running router uses the previous signal's timestamp.
period_start = datetime.now(timezone.utc)
LATENCY_BOUND_S, COST_BOUND_USD_PER_TOKEN = 60, 1e-4
totals = {}
# Omit the requests that your router routes by its own results, because the privacy guarantee cannot cover them.
for i in range(800):  # Replace these invented requests with your router's.
    pair, success, latency_s, quality = PAIR, i % 10 > 0, 4.5, 0.8 if i % 4 == 0 else None
    usd, tokens = 0.012, 1000
    total = totals.setdefault(pair, defaultdict(int))
    total["requests"] += 1
    total["successes"] += success
    total["seconds"] += min(latency_s, LATENCY_BOUND_S)  # Clamp each request, not the mean.
    total["cost"] += min(usd / tokens, COST_BOUND_USD_PER_TOKEN)
    total["slow"] += latency_s > LATENCY_BOUND_S  # A result shows if many requests were clamped.
    total["expensive"] += usd / tokens > COST_BOUND_USD_PER_TOKEN
    total["scores"] += quality is not None
    total["quality"] += quality or 0

entries = {pair: {
    "total_samples": t["requests"], "success_rate": t["successes"] / t["requests"],  # Do not round the rate.
    "avg_latency": t["seconds"] / t["requests"], "latency_clipped": t["slow"],
    "cost_efficiency": t["cost"] / t["requests"], "cost_samples": t["requests"], "cost_clipped": t["expensive"],
    **({"quality_score": t["quality"] / t["scores"], "quality_samples": t["scores"]} if t["scores"] else {}),
} for pair, t in totals.items()}
call("PUT", "/v1/signal", {
    "schema_version": 1, "aggregation_round": 1, "participant_count": 1,
    "cluster_hash": call("GET", "/v1/status")["cluster"],  # Or declare your own in `secagg join`.
    "period_start": period_start.isoformat(), "timestamp": datetime.now(timezone.utc).isoformat(),
    "request_bounds": {"latency_s": LATENCY_BOUND_S, "cost_usd_per_token": COST_BOUND_USD_PER_TOKEN},
    "reward_signals": entries,
})
print("submitted:", json.dumps(entries))

result = call("GET", "/v1/signal")
print("fleet:", json.dumps(result["signal"]["reward_signals"]) if result else "no round has finished yet")
