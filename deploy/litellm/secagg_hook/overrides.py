"""Detects outcomes that the caller has decided, which are no evidence about a model."""

from __future__ import annotations

import litellm

from .attempt import FALLBACK_SETTINGS
from .needs import OUTPUT_LIMITS
from .values import Json, as_list, as_object

CALLER_OVERRIDES = ("api_base", "base_url", "user_config", "mock_response", "mock_tool_calls", "mock_timeout")
CALLER_HEADERS = ("extra_headers", "headers")
CALLER_TIMEOUTS = ("timeout", "request_timeout", "stream_timeout")
# This applies in addition to the operator's timeouts instead of replacing them. Its error names it.
FIRST_OUTPUT_TIMEOUT = "stream_ttft_timeout"


def _list_request_bodies(data: Json) -> list[Json]:
    body = as_object(as_object(data.get("proxy_server_request")).get("body"))
    # An entry in the caller's list of fallbacks can override any field of the request.
    fallbacks = [entry for name in FALLBACK_SETTINGS for entry in as_list(body.get(name))]
    fallbacks += [item for entry in fallbacks for value in as_object(entry).values() for item in as_list(value)]
    return [body, *map(as_object, fallbacks)]


def _list_request_fields(data: Json) -> set[str]:
    return {name for source in _list_request_bodies(data) for name, value in source.items() if value}


def is_caller_controlled(data: Json, row: Json) -> bool:
    """Checks whether the caller's own credentials or mock settings decided the outcome."""
    fields = _list_request_fields(data)
    if not fields.isdisjoint(CALLER_OVERRIDES):
        return True
    # These fields can make a call fail, but a success still comes from the provider.
    if row["status"] == "failure" and any(name == "api_key" or name.startswith("mock_testing_") for name in fields):
        return True
    return str(row["error_information"]["error_code"]) in ("401", "403") and not fields.isdisjoint(CALLER_HEADERS)


def is_unlogged(data: Json) -> bool:
    """LiteLLM emits no log event for such a call, so the hook would report only its failures."""
    return data.get("no-log") is True and not getattr(litellm, "global_disable_no_log_param", False)


def is_caller_timeout(data: Json, error: Json) -> bool:
    """Checks whether the error is a timeout that the caller has set in its request.

    LiteLLM removes `total_timeout` from the request, so the node recognises that timeout by its message instead.
    """
    # The hook's own timeouts are the operator's.
    if str(error["error_code"]) != "408" or error["error_class"] in ("AttemptTimeout", "FirstTokenTimeout"):
        return False
    names = [FIRST_OUTPUT_TIMEOUT] if FIRST_OUTPUT_TIMEOUT in str(error.get("error_message")) else CALLER_TIMEOUTS
    fields, headers = _list_request_fields(data), as_object(as_object(data.get("proxy_server_request")).get("headers"))
    return any(name in fields or f"x-litellm-{name.replace('_', '-')}" in headers for name in names)


def has_caller_price(data: Json) -> bool:
    """Some versions of LiteLLM bill a call at the prices that its request states."""
    return any("_cost_per_" in name or name == "base_model" for body in _list_request_bodies(data) for name in body)


def has_output_limit(data: Json) -> bool:
    bodies = [data, *_list_request_bodies(data)]
    bodies += [as_object(body.get("extra_body")) for body in bodies]
    return any(body.get(name) is not None for body in bodies for name in OUTPUT_LIMITS)
