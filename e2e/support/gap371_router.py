"""A router that knows only the GAP-371 format. It sends one signal, and prints the response's status and warnings.

Usage: gap371_router.py NODE_URLS AGGREGATION_ROUND COUNTS [DECIMALS]
NODE_URLS lists the nodes that receive the signal, separated by commas.
The variable NODE_TOKENS lists their tokens in the same way, if they have any.
The variable CLOCK_SHIFT_FILE makes the signal's timestamp follow a test's clock.
COUNTS is a JSON object with the successes and requests of each model-task pair.
"""

import json
import os
import sys
from datetime import datetime, timedelta, timezone
from itertools import zip_longest
from pathlib import Path
from urllib.request import Request, urlopen

urls, aggregation_round, counts, *decimals = sys.argv[1:]
clock_file = os.environ.get("CLOCK_SHIFT_FILE")
shift = timedelta(milliseconds=float(Path(clock_file).read_text()) if clock_file else 0)
signal = {
    "schema_version": 1,
    "aggregation_round": int(aggregation_round),
    "cluster_hash": "production_cluster_EU",
    "participant_count": 1,
    "timestamp": (datetime.now(timezone.utc) + shift).isoformat(),
    "privacy_budget_used": 0.1,
    "region": "eu",
    "reward_signals": {
        pair: {
            "success_rate": round(successes / requests, int(decimals[0])) if decimals else successes / requests,
            "avg_latency": 4.0,
            "total_samples": requests,
            "quality_score": 0.8,
            "cost_efficiency": 0.002,
        }
        for pair, (successes, requests) in json.loads(counts).items()
    },
}
body = json.dumps(signal).encode()
for url, token in zip_longest(urls.split(","), os.environ.get("NODE_TOKENS", "").split(",")):
    headers = {"Content-Type": "application/json", **({"Authorization": f"Bearer {token}"} if token else {})}
    request = Request(url + "/v1/signal", body, headers, method="PUT")
    with urlopen(request, timeout=60) as response:
        print(response.status, response.headers["Secagg-Warnings"])
