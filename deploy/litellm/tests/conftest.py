"""Provides the proxy that the test_proxy files share, because it starts slowly."""

import gc
import os
import sys

import pytest
from proxy_rig import ProxyRig

PRICE = {"input_cost_per_token": 1e-3, "output_cost_per_token": 2e-3}

# Prevent LiteLLM's downloads. It reads these variables when a test module first imports it.
CATALOGUES = ("MODEL_COST_MAP", "ANTHROPIC_BETA_HEADERS", "POLICY_TEMPLATES", "BLOG_POSTS", "AUTOROUTER_PRESETS")
os.environ.update({f"LITELLM_LOCAL_{name}": "true" for name in CATALOGUES}, LITELLM_OFFLINE_MODE="true")
# The tests read the queue of the built-in log, because LiteLLM 1.82 loses rows while it sends a batch.
os.environ.update(DEFAULT_FLUSH_INTERVAL_SECONDS="86400", DEFAULT_BATCH_SIZE="100000")

# LiteLLM's imports create many long-lived objects. Scan them rarely, and not at all when the process exits.
gc.set_threshold(200_000)


def pytest_sessionfinish():
    gc.freeze()


def block_word(word):
    parameters = {"guardrail": "litellm_content_filter", "mode": "pre_call"}
    return {
        "guardrail_name": word,
        "litellm_params": {**parameters, "blocked_words": [{"keyword": word, "action": "BLOCK"}]},
    }


@pytest.fixture(scope="session")
def started_rig(tmp_path_factory):
    rig = ProxyRig()
    config = {
        "model_list": [
            rig.deploy("small", "hosted_vllm/small"),
            rig.deploy("large", "hosted_vllm/large"),
            rig.deploy("Typo", "hosted_vllm/typo", input_cost_per_token=2.5, output_cost_per_token=10),
            rig.deploy("reasoner", "openai/gpt-5"),
            {**rig.deploy("reseller", "openrouter/unlisted"), "model_info": {}},
            {**rig.deploy("tagged", "hosted_vllm/tagged", tags=["research"]), "model_info": {}},
            {**rig.deploy("claude", "anthropic/claude-unlisted", **PRICE), "model_info": {}},
            {**rig.deploy("gpt", "openai/unlisted", **PRICE), "model_info": {}},
            {**rig.deploy("bridged", "openai/responses/gpt-4o", **PRICE), "model_info": {}},
            {**rig.deploy("gemini", "gemini/gemini-2.5-flash"), "model_info": {}},
            rig.deploy("openai/*", "openai/*"),
        ],
        "guardrails": [block_word("forbidden"), block_word("restricted")],
        "policies": {name: {"guardrails": {"add": [name]}} for name in ("forbidden", "restricted")},
        "policy_attachments": [
            {"policy": "forbidden", "models": ["small"]},
            {"policy": "restricted", "models": ["best"]},
        ],
        "general_settings": {"master_key": "sk-master"},
        "router_settings": {
            "model_group_alias": {"best": "small"},
            "num_retries": 0,
            "disable_cooldowns": True,
            "enable_tag_filtering": True,
        },
    }
    rig.start(tmp_path_factory.mktemp("proxy"), config)
    yield rig
    rig.stop()


@pytest.fixture
def rig(started_rig):
    started_rig.reset()
    started_rig.hook.authenticator._keys.clear()
    sys.modules["secagg_hook.deployments"]._take_snapshot.cache_clear()
    sys.modules["secagg_hook.diagnostics"].warn_once.cache_clear()
    return started_rig
