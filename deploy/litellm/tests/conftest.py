"""Prevents LiteLLM's downloads. It reads these variables when a test module first imports it."""

import gc
import os

CATALOGUES = ("MODEL_COST_MAP", "ANTHROPIC_BETA_HEADERS", "POLICY_TEMPLATES", "BLOG_POSTS", "AUTOROUTER_PRESETS")
os.environ.update({f"LITELLM_LOCAL_{name}": "true" for name in CATALOGUES}, LITELLM_OFFLINE_MODE="true")
# The tests read the queue of the built-in log, because LiteLLM 1.82 loses rows while it sends a batch.
os.environ.update(DEFAULT_FLUSH_INTERVAL_SECONDS="86400", DEFAULT_BATCH_SIZE="100000")

# LiteLLM's imports create many long-lived objects. Scan them rarely, and not at all when the process exits.
gc.set_threshold(200_000)


def pytest_sessionfinish():
    gc.freeze()
