"""Uses the generated clients of a node and a coordinator, and prints what they return as JSON.

Usage: generated_clients.py NODE_URL COORDINATOR_URL
The packages secagg_node and secagg_coordinator must be importable, and ROUTER_NODE_TOKEN must be set.
"""

import importlib
import inspect
import json
import os
import pkgutil
import sys

import secagg_coordinator
import secagg_node
from secagg_coordinator.api.default import get_signal as get_cluster_signal
from secagg_node.api.default import get_signal, get_status, put_vector

PAIR = "gpt-4:general"
node_url, coordinator_url = sys.argv[1:]
node = secagg_node.AuthenticatedClient(node_url, os.environ["ROUTER_NODE_TOKEN"], httpx_args={"trust_env": False})
coordinator = secagg_coordinator.Client(coordinator_url, httpx_args={"trust_env": False})
cluster = get_status.sync(client=node).cluster


def read_all(package, client):
    """Imports every operation, and parses each JSON response that needs no argument except the cluster."""
    api = importlib.import_module(f"{package.__name__}.api.default")
    names = [module.name for module in pkgutil.iter_modules(api.__path__)]
    modules = {name: importlib.import_module(f"{api.__name__}.{name}") for name in names}
    known = {"client": client, "cluster": cluster}
    for methods in modules["get_openapi"].sync(client=client)["paths"].values():
        read = methods.get("get")
        if not read or "application/json" not in read["responses"].get("200", {}).get("content", {}):
            continue
        send = modules[read["operationId"].replace("-", "_")].sync_detailed
        required = {p.name for p in inspect.signature(send).parameters.values() if p.default is p.empty}
        if required <= known.keys():
            send(**{name: known[name] for name in required})
    return names


def summarise(result):
    return {
        "entry": result.signal.reward_signals[PAIR].to_dict(),
        "errors": result.details[PAIR].standard_errors.to_dict(),
        "withheld": [item.key for item in result.withheld],
    }


report = {
    "operations": [read_all(secagg_node, node), read_all(secagg_coordinator, coordinator)],
    "results": [
        summarise(get_signal.sync(client=node)),
        summarise(get_signal.sync(client=node, rounds=28)),
        summarise(get_cluster_signal.sync(cluster, client=coordinator)),
    ],
    "vector_error": put_vector.sync(client=node, body=[1.0]).detail,
}
json.dump(report, sys.stdout)
