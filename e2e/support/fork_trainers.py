"""Runs a training script once for each node. The parties are forked, so that scikit-learn is imported only once.

Usage: fork_trainers.py SCRIPT NODE_URL...
NODE_TOKENS lists the nodes' tokens, separated by commas.
Party N writes its output to file descriptor 3 + N. This process fails as soon as a party fails.
"""

import os
import runpy
import sys
from importlib import import_module

script, *urls = sys.argv[1:]
tokens = os.environ["NODE_TOKENS"].split(",")
for module in ("sklearn.datasets", "sklearn.model_selection"):
    import_module(module)

for party, url in enumerate(urls):
    if os.fork() == 0:
        for stream in (sys.stdout, sys.stderr):
            os.dup2(3 + party, stream.fileno())
        os.environ.update(PARTY=str(party), ROUTER_NODE_URL=url, ROUTER_NODE_TOKEN=tokens[party])
        runpy.run_path(script, run_name="__main__")
        sys.exit()

sys.exit(any(os.wait()[1] != 0 for _ in urls))
