"""Reads LiteLLM's settings from the manual, and changes only the node's address and token."""

import re
from pathlib import Path

import yaml

WORKSPACE = Path(__file__).parents[3]
DOCUMENTED_URL = "http://127.0.0.1:8500"


def read_blocks(page, heading, language, url):
    sections = (WORKSPACE / page).read_text().replace(DOCUMENTED_URL, url).split("\n## ")
    [section] = [section for section in sections if section.startswith(f"{heading}\n")]
    return re.findall(rf"^```{language}\n(.*?)^```$", section, re.MULTILINE | re.DOTALL)


def read_log_recipe(url):
    """Returns the sections of config.yaml that send LiteLLM's log to a node."""
    [block] = read_blocks("deploy/litellm/README.md", "Reporting without routing", "yaml", url)
    return yaml.safe_load(block)


def read_span_recipe(url, token):
    """Returns the variables that send LiteLLM's spans to a node."""
    blocks = read_blocks("docs/reference/connect-your-router.md", "OpenTelemetry", "bash env", url)
    return dict(re.findall(r"^export (\w+)=(.*)$", "".join(blocks).replace("$ROUTER_NODE_TOKEN", token), re.MULTILINE))
