"""Finds the entry of LiteLLM's price list by which a deployment is billed."""

from __future__ import annotations

import functools
import time
from contextlib import suppress

import litellm

from .values import Json, as_object

# For these providers, LiteLLM's lookup sends a request or starts a login, which would block the proxy's event loop.
ONLINE_PROVIDERS = ("ollama", "ollama_chat", "lemonade", "huggingface", "github_copilot", "chatgpt")
# An operator can reload the price list while the proxy runs.
LOOKUP_CACHE_S = 60


def split_provider(model: str, default: str | None) -> tuple[str | None, str]:
    """Returns the provider and the name without its prefix."""
    prefix, _, rest = model.partition("/")
    if rest and (prefix == default or (not default and prefix in litellm.provider_list)):
        return prefix, rest
    return default, model


@functools.lru_cache(maxsize=4096)
def _look_up_entry(model: str, provider: str | None, region: str | None, period: int) -> Json:
    provider, name = split_provider(model, provider)
    regional = litellm.model_cost.get(f"{provider}/{region}/{name}")
    if regional or provider in ONLINE_PROVIDERS:
        return as_object(regional or litellm.model_cost.get(f"{provider}/{name}"))
    # LiteLLM raises a plain Exception for an unknown model.
    with suppress(Exception):
        info = litellm.get_model_info(name, provider)
        # The result omits some tiers of the entry.
        return as_object(litellm.model_cost.get(info["key"]) or info)
    return {}


def find_listed_entry(deployment: Json) -> Json:
    """Returns an empty object if LiteLLM does not know the model."""
    parameters = deployment["litellm_params"]
    model, provider = parameters["model"], parameters.get("custom_llm_provider")
    base_model = parameters.get("base_model") or as_object(deployment.get("model_info")).get("base_model")
    region, period = parameters.get("aws_region_name"), int(time.monotonic() / LOOKUP_CACHE_S)
    if not base_model:
        return _look_up_entry(model, provider, region, period)
    entry = _look_up_entry(base_model, split_provider(model, provider)[0], region, period)
    return entry or _look_up_entry(base_model, None, region, period)
