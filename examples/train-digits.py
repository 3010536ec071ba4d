"""One of ten parties that train a digit classifier with per-example privacy. See docs/features/vectors.md.

Set PARTY (0 to 9), ROUTER_NODE_URL, and ROUTER_NODE_TOKEN if the node has a token. Needs scikit-learn.
"""
import json
import os
import sys
from urllib.error import HTTPError
from urllib.request import HTTPRedirectHandler, ProxyHandler, Request, build_opener

import numpy as np
from sklearn.datasets import load_digits
from sklearn.model_selection import train_test_split

NODE_URL = os.environ.get("ROUTER_NODE_URL", "http://127.0.0.1:8500")
TOKEN = os.environ.get("ROUTER_NODE_TOKEN")
# Ignore HTTP_PROXY and redirects, because another server would receive the data or the token.
NO_REDIRECTS = HTTPRedirectHandler()
NO_REDIRECTS.redirect_request = lambda *_: None
OPENER = build_opener(ProxyHandler({}), NO_REDIRECTS)
HEADERS = {"Content-Type": "application/json", **({"Authorization": f"Bearer {TOKEN}"} if TOKEN else {})}
PARTY, PARTIES, ROUNDS, BOUND = int(os.environ.get("PARTY", "0")), 10, 30, 1.0
COUNT_WEIGHT = 0.25  # Each example adds this to the last element, so a sum states how many examples it includes.
LEARNING_RATE, MIN_DIVISOR = 16, 700  # Dividing by less than half of the expected examples would amplify the noise.


def call(method, path, body=None):
    data = None if body is None else json.dumps(body).encode()
    try:
        with OPENER.open(Request(NODE_URL + path, data, HEADERS, method=method), timeout=90) as response:
            return json.loads(response.read() or "null")
    except HTTPError as error:
        sys.exit(f"{method} {path} failed with status {error.code}: {error.read().decode()}")


images, labels = load_digits(return_X_y=True)
# Centre each image on its own. Statistics of the data set would let one example change the gradients of the others.
images = (images - images.mean(axis=1, keepdims=True)) / 16
x, test_x, y, test_y = train_test_split(images, labels, test_size=0.2, random_state=0)
x, y = x[PARTY::PARTIES], y[PARTY::PARTIES]

weights, after = np.zeros((64, 10)), 0
for step in range(1, ROUNDS + 1):
    logits = x @ weights
    errors = np.exp(logits - logits.max(axis=1, keepdims=True))
    errors = errors / errors.sum(axis=1, keepdims=True) - np.eye(10)[y]
    gradients = (x[:, :, None] * errors[:, None, :]).reshape(len(x), -1)
    # Clip each example. The node cannot check this step, and the privacy guarantee depends on it.
    gradients /= np.maximum(1, np.linalg.norm(gradients, axis=1, keepdims=True) / np.sqrt(BOUND**2 - COUNT_WEIGHT**2))
    vector = [*gradients.sum(axis=0).tolist(), COUNT_WEIGHT * len(x)]
    call("PUT", f"/v1/vector?after={after}&example_bound={BOUND}", vector)
    print(f"step {step}: submitted", flush=True)
    while not (result := call("GET", f"/v1/vector/result?after={after}&values=sum&wait_ms=25000")):
        pass
    after, (*total, count) = result["round"], result["sum"]
    if not result["included"]:
        print(f"step {step}: round {after} does not include this party's vector; allow more time with --every-s")
    # Decide from the published count, not from `included`, so that all parties retain the same model.
    if count < 5 * result["standard_error"]["sum"]:
        print(f"step {step}: skipped, because round {after} contains too few examples to stand out from the noise")
        continue
    weights -= LEARNING_RATE * np.reshape(total, weights.shape) / max(count / COUNT_WEIGHT, MIN_DIVISOR)
print(f"accuracy: {np.mean((test_x @ weights).argmax(axis=1) == test_y):.3f}")
