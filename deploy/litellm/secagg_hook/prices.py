"""Reads the prices of the proxy's models."""

from __future__ import annotations

import re
from typing import NamedTuple

from .deployments import Candidate, get_models
from .diagnostics import report_problem
from .price_list import find_listed_entry
from .values import Json, as_list, as_object, parse_amount

PRICE_FIELDS = ("input_cost_per_token", "output_cost_per_token")
# The node's name for each rate, and LiteLLM's.
RATE_FIELDS = {
    "input_usd_per_token": "input_cost_per_token",
    "output_usd_per_token": "output_cost_per_token",
    "cache_read_usd_per_token": "cache_read_input_token_cost",
    "cache_write_usd_per_token": "cache_creation_input_token_cost",
}
TIER_FIELD = re.compile(r"input_cost_per_token(_above_(\d{1,6})(k?)_tokens)")
MAX_TIERS = 8
# The node rejects higher prices, because they are almost certainly prices per million tokens.
MAX_USD_PER_TOKEN = 0.01


class Price(NamedTuple):
    input_usd_per_token: float
    output_usd_per_token: float


def _flatten_ranges(entry: Json) -> Json:
    """Converts `tiered_pricing` to the fields with which other entries state their tiers."""
    fields = {}
    for tier in map(as_object, as_list(entry.get("tiered_pricing"))):
        start = int(parse_amount(next(iter(as_list(tier.get("range"))), 0)) or 0)
        fields.update({f"{name}_above_{start}_tokens" if start else name: value for name, value in tier.items()})
    return {**entry, **fields}


def _list_price_sources(deployment: Json) -> tuple[list[Json], Json]:
    """Returns the operator's settings in order of precedence, and the entry of LiteLLM's price list."""
    declared = [deployment["litellm_params"], as_object(deployment.get("model_info"))]
    return list(map(_flatten_ranges, declared)), _flatten_ranges(find_listed_entry(deployment))


def _find_deployment_price(deployment: Json) -> Price | None:
    declared, listed = _list_price_sources(deployment)
    amounts = []
    for field in PRICE_FIELDS:
        # LiteLLM's list has 0 for unknown prices, so only the operator can declare a model free.
        values = [*(entry.get(field) for entry in declared), listed.get(field) or None]
        amount = parse_amount(next((value for value in values if value is not None), None))
        if amount is None or not check_price(amount, deployment["model_name"]):
            return None
        amounts.append(amount)
    return Price(*amounts)


def check_price(usd_per_token: float, model: str) -> bool:
    """Reports a price that is too high to be a price per token."""
    if usd_per_token > MAX_USD_PER_TOKEN:
        report_problem(
            "implausible_price",
            f"the price of {model} is ignored, because it exceeds USD {MAX_USD_PER_TOKEN} per token",
            "set input_cost_per_token and output_cost_per_token per token, not per million tokens",
        )
    return usd_per_token <= MAX_USD_PER_TOKEN


def find_price(candidate: Candidate) -> Price | None:
    """Returns the highest prices among a model's deployments, or None if one of them is unknown."""
    prices = [price for price in map(_find_deployment_price, candidate.deployments) if price]
    return Price(*map(max, zip(*prices))) if len(prices) == len(candidate.deployments) else None


def _read_rates(fields: Json, suffix: str = "") -> Json:
    amounts = {name: parse_amount(fields.get(field + suffix)) for name, field in RATE_FIELDS.items()}
    return {name: usd for name, usd in amounts.items() if usd is not None and usd <= MAX_USD_PER_TOKEN}


def _describe_price(candidate: Candidate) -> Json | None:
    price = find_price(candidate)
    if price is None:
        return None
    declared, listed = _list_price_sources(max(candidate.deployments, key=lambda d: _find_deployment_price(d) or ()))
    # The list's cache prices and tiers do not apply to a price that the operator has declared.
    sources = declared if any(entry.get(PRICE_FIELDS[0]) is not None for entry in declared) else [*declared, listed]
    fields = {name: value for entry in reversed(sources) for name, value in entry.items() if value is not None}
    rates = {**_read_rates(fields), **price._asdict()}
    tiers = [
        {**rates, **_read_rates(fields, match[1]), "above_input_tokens": int(match[2]) * (1000 if match[3] else 1)}
        for match in filter(None, map(TIER_FIELD.fullmatch, fields))
    ]
    return {**rates, "tiers": tiers[:MAX_TIERS]} if tiers else rates


def describe_prices(candidates: list[Candidate]) -> Json:
    """Returns the field `prices` of a ranking request. The prices are cached as long as the proxy's models are."""
    cache, prices = get_models().prices, {}
    for candidate in candidates:
        # Callers in different teams or regions may use different deployments of one model.
        key = (candidate.name, *[as_object(entry.get("model_info")).get("id") for entry in candidate.deployments])
        if key not in cache:
            cache[key] = _describe_price(candidate)
        if cache[key]:
            prices[candidate.name] = cache[key]
    return prices
