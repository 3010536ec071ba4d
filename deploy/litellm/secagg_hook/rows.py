"""Builds the rows for POST /v1/ingest/litellm. A row states facts, which the node interprets."""

from __future__ import annotations

import re
import time
from typing import Any

from .attempt import Attempt, Choice
from .caller import identify_caller
from .client_retries import is_within_retry
from .conversation import has_signed_reasoning, list_reply_ids
from .costs import describe_bill, describe_entry
from .deployments import describe_served_model, find_model_group
from .messages import excerpt_user_messages, follows_tool_result, list_messages
from .overrides import has_output_limit
from .prices import PRICE_FIELDS, check_price
from .summary import describe_tools, summarise_response
from .values import Json, as_list, as_object, filter_ids, parse_amount

MAX_ERROR_LENGTH = 500
PAYLOAD_FIELDS = (
    *("id", "trace_id", "call_type", "cache_hit", "stream", "status", "startTime", "endTime", "model", "model_id"),
    *("response_cost", "prompt_tokens", "completion_tokens", "total_tokens", "request_tags", "end_user"),
)
USAGE_FIELDS = (
    *("cache_read_input_tokens", "cache_creation_input_tokens", "prompt_tokens_details", "completion_tokens_details"),
    *("input_tokens_details", "output_tokens_details"),
)
CALLER_FIELDS = ("user_api_key_hash", "user_api_key_user_id", "user_api_key_team_id")
HEALTH_CHECK = "litellm-internal-health-check"
COOLDOWN_MESSAGE = re.compile("No deployments available|Deployment over (?:user-)?defined")
ABANDONED = {"error_code": 499, "error_class": "ClientDisconnected"}


def build_row(payload: Json, call_id: Any, attempt: Attempt | None) -> Json:
    """Reduces LiteLLM's StandardLoggingPayload to the fields that the node uses."""
    row: Json = {name: payload.get(name) for name in PAYLOAD_FIELDS}
    row["litellm_call_id"] = call_id
    # The payload's `model_group` is the name that the caller sent, which may be an alias.
    row["model_group"] = find_model_group(payload.get("model_id")) or payload.get("model_group")
    row.update(describe_served_model(payload.get("model_id"), row["model_group"]))
    if str(row["call_type"]).endswith("llm_passthrough_route"):
        # The provider decides whether this call counts, and LiteLLM infers it if the deployment names none.
        row["custom_llm_provider"] = row["custom_llm_provider"] or payload.get("custom_llm_provider")
    metadata = as_object(payload.get("metadata"))
    usage = as_object(metadata.get("usage_object") or as_object(payload.get("response")).get("usage"))
    # On /v1/responses, some versions of LiteLLM let the caller's `metadata` overwrite the logged key.
    key = attempt.key if attempt else None
    login = (key.api_key, key.user_id, key.team_id) if key else map(metadata.get, CALLER_FIELDS)
    if attempt or metadata.get("user_api_key_alias") != HEALTH_CHECK:
        # The node skips calls with this tag, which any caller can set.
        row["request_tags"] = [tag for tag in as_list(row["request_tags"]) if tag != HEALTH_CHECK]
    counts = (row["prompt_tokens"], row["completion_tokens"])
    bill = describe_bill(attempt.own_key_usage.get(counts, usage) if attempt else usage)
    row["metadata"] = {
        "usage_object": {**{name: usage[name] for name in USAGE_FIELDS if usage.get(name)}, **bill},
        "user_api_key_hash": identify_caller(*login),
        # The caller controls this object, and the node gives a meaning to its other fields.
        "spend_logs_metadata": {"task": as_object(metadata.get("spend_logs_metadata")).get("task")},
    }
    error = as_object(payload.get("error_information"))
    row["error_information"] = describe_error(*map(error.get, ("error_code", "error_class", "error_message")))
    price = describe_entry(payload)
    if not all(check_price(parse_amount(price[name]) or 0, str(row["model_group"])) for name in PRICE_FIELDS):
        row["response_cost"] = None
    row["model_map_information"] = {"model_map_value": price}
    row["response_cost_failure_debug_info"] = bool(payload.get("response_cost_failure_debug_info"))
    choice = attempt.choice if attempt else None
    if choice and choice.is_task_found:
        row["found_task"] = choice.task
    elif not choice or choice.task is None:
        row["messages"] = excerpt_user_messages(payload)
    parameters = as_object(payload.get("model_parameters"))
    formats = _describe_formats(parameters)
    row["model_parameters"] = {**formats, "tools": describe_tools(payload)}
    if isinstance(parameters.get("n"), int):
        # The log of a stream merges its choices.
        row["model_parameters"]["n"] = parameters["n"]
    row["response"] = summarise_response(payload.get("response"), _requests_json(formats), bool(row["stream"]))
    row["secagg"] = _describe_choice(choice, payload, row["model_group"]) if choice else {}
    if attempt:
        row["secagg"]["request_id"] = attempt.request_id
        row["secagg"]["has_output_limit"] = has_output_limit(attempt.data)
    if attempt.is_client_retry if attempt else is_within_retry.get():
        row["secagg"]["is_client_retry"] = True
    if follows_tool_result(payload):
        row["secagg"]["follows_tool_result"] = True
    if str(row["call_type"]).endswith("create_interaction"):
        # Versions of LiteLLM without this field log an interaction only if it fails.
        row["secagg"]["logs_interactions"] = "request_model_access_groups" in payload
    if COOLDOWN_MESSAGE.search(str(error.get("error_message"))):
        row["secagg"]["outcome"] = "cooldown"
    return row


def build_judge_row(payload: Json, graded: Choice) -> Json:
    """Reports only the cost of a call to the judge."""
    return {
        "call_type": "secagg_judge",
        "model": payload.get("model_group") or payload.get("model"),
        "response_cost": payload.get("response_cost"),
        "secagg": {"ranking_id": graded.fallback_of or graded.ranking_id},
    }


def describe_error(code: Any, kind: Any, message: Any) -> Json:
    # The message of an authentication error can quote the provider's key.
    text = "" if str(code) == "401" else str(message or "")
    return {"error_code": code, "error_class": kind, "error_message": text[:MAX_ERROR_LENGTH] or None}


def _describe_choice(choice: Choice, payload: Json, model: Any) -> Json:
    fields: Json = {"ranking_id": choice.ranking_id}
    if choice.fallback_of:
        fields["fallback_of"] = choice.fallback_of
    if choice.conversation is None:
        return fields
    # The node has already bound the conversation, and an exploration must not move a session that is in progress.
    if not (choice.reason == "explore" and payload.get("status") == "success" and model == choice.model):
        names = ("session", "opening")
        fields["conversation"] = {name: choice.conversation[name] for name in names if name in choice.conversation}
    response = as_object(payload.get("response"))
    items = [as_object(item).get("message") for item in as_list(response.get("choices"))]
    replies = list(map(as_object, items + as_list(response.get("output"))))
    opening = choice.conversation["opening"]
    fields["response_ids"] = filter_ids(list_reply_ids(replies, opening))
    if not any(map(has_signed_reasoning, replies)):
        fields["portable_ids"] = filter_ids(
            list_reply_ids([r for r in replies if r.get("type") != "reasoning"], opening)
        )
    return fields


def add_stream_times(row: Json, attempt: Attempt) -> None:
    """Adds the seconds from the start of a stream to its first and to its latest content."""
    if attempt.data.get("stream"):
        start = parse_amount(row["startTime"]) or attempt.started_at
        first, last = (at and max(0.0, at - start) for at in (attempt.first_content_at, attempt.last_content_at))
        row["stream"] = True
        row["secagg"].update(
            {"first_content_s": first} if last is None else {"first_content_s": first, "last_content_s": last}
        )


def restore_finish_reasons(row: Json, attempt: Attempt) -> None:
    """Adds the finish reasons that LiteLLM's log event has lost."""
    choices = as_object(row["response"]).get("choices", [])
    # The log of a stream merges its choices, and one failed choice does not fail the call.
    has_one_choice = row["model_parameters"].get("n", 1) == 1 and len(choices) <= 1
    native = attempt.native_finish_reasons.get(row["model_id"]) if has_one_choice else None
    if native and "output" in as_object(row["response"]):
        # LiteLLM has translated a chat completion to the Responses API, which has no field for the reason.
        row["response"]["stop_reason"] = native
    for choice in choices:
        # LiteLLM logs the finish reason `stop` for an Anthropic stream that reached its limit without any text.
        choice["finish_reason"] = attempt.find_stop_reason() or choice["finish_reason"]
        choice["native_finish_reason"] = choice["native_finish_reason"] or native


def _describe_formats(parameters: Json) -> Json:
    """Returns the type of the requested format, in the parameter of each API."""
    native = {name: as_object(as_object(parameters.get(name)).get("format")) for name in ("text", "output_config")}
    requested = as_object(parameters.get("response_format"))
    formats = {name: {"format": {"type": value.get("type")}} for name, value in native.items() if value}
    return {"response_format": {"type": requested.get("type")}, **formats}


def _requests_json(formats: Json) -> bool:
    return any(str(value.get("format", value)["type"]).startswith("json") for value in formats.values())


def build_failure_row(attempt: Attempt) -> Json:
    """Builds the row for an attempt for which LiteLLM has emitted no log event, as happens with many streams."""
    return _build_unlogged_row(attempt, attempt.error, attempt.started_at)


def build_fallback_row(attempt: Attempt, error: Exception) -> Json:
    """Builds the row for a failed fallback. Rows with the same id and start time would be duplicates for the node."""
    return _build_unlogged_row(attempt, error, attempt.routed_at)


def _build_unlogged_row(attempt: Attempt, error: Exception | None, started_at: float) -> Json:
    data, metadata = attempt.data, attempt.metadata
    payload = {
        "id": data.get("litellm_call_id"),
        "status": "failure",
        "stream": data.get("stream"),
        "startTime": started_at,
        "endTime": time.time(),
        "model": data.get("model"),
        "model_group": attempt.model_group or data.get("model"),
        "model_id": attempt.deployment_id,
        "request_tags": metadata.get("tags"),
        "end_user": metadata.get("user_api_key_end_user_id"),
        "metadata": metadata,
        "messages": list_messages(data),
    }
    if error is not None:
        code = getattr(error, "status_code", None)
        payload["error_information"] = describe_error(code, type(error).__name__, error)
    return build_row(payload, payload["id"], attempt)
