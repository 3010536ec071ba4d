"""Reads the evidence from which the node derives the cost of a call."""

from __future__ import annotations

import litellm

from .deployments import find_deployment
from .prices import PRICE_FIELDS
from .values import Json, as_object, parse_amount

BILL_FIELDS = ("cost", "is_byok", "cost_details")
# LiteLLM reads the entries of these providers from the operator's own server, so its price list need not have them.
SELF_HOSTED_PROVIDERS = ("ollama", "ollama_chat", "lemonade")


def describe_bill(usage: Json) -> Json:
    """Returns the provider's own amounts. With the operator's provider key, OpenRouter's `cost` is only its fee."""
    bill: Json = {"cost": parse_amount(usage.get("cost"))}
    if usage.get("is_byok") is True:
        upstream = parse_amount(as_object(usage.get("cost_details")).get("upstream_inference_cost"))
        bill.update(is_byok=True, cost_details={"upstream_inference_cost": upstream})
    return {name: value for name, value in bill.items() if value is not None}


def omit_caller_usage(payload: Json, parameters: Json) -> Json:
    """In LiteLLM 1.82, a `usage_object` in the caller's metadata replaces the provider's, and could state any bill."""
    metadata = as_object(payload.get("metadata"))
    stated = [as_object(parameters.get(name)).get("usage_object") for name in ("metadata", "litellm_metadata")]
    is_replaced = metadata.get("usage_object") in stated
    return {**payload, "metadata": {**metadata, "usage_object": None}} if is_replaced else payload


def omit_bill(row: Json) -> Json:
    usage = {name: value for name, value in row["metadata"]["usage_object"].items() if name not in BILL_FIELDS}
    return {**row, "metadata": {**row["metadata"], "usage_object": usage}}


def _is_free(entry: Json, deployment: Json) -> bool:
    """LiteLLM fills in 0 for a missing price, and guesses entries for new models, so `entry` itself is no evidence."""
    declared = [as_object(deployment.get(name)) for name in ("litellm_params", "model_info")]
    sources = [*declared, as_object(litellm.model_cost.get(entry.get("key")))]
    if entry.get("litellm_provider") in SELF_HOSTED_PROVIDERS and entry.get("mode"):
        sources.append(entry)
    prices = [next((source[name] for source in sources if source.get(name) is not None), None) for name in PRICE_FIELDS]
    return all(parse_amount(price) == 0 for price in prices)


def describe_entry(payload: Json) -> Json:
    """Returns the prices that LiteLLM has applied."""
    entry = as_object(as_object(payload.get("model_map_information")).get("model_map_value"))
    is_free = _is_free(entry, find_deployment(payload.get("model_id")))
    return {**{name: entry.get(name) for name in PRICE_FIELDS}, "is_free": is_free}
