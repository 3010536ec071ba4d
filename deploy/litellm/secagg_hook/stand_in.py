"""Replaces the texts in a row with constants that nodes of every release judge like the originals."""

from __future__ import annotations

import re
from typing import Any

import litellm

from .answer import Answer, AnswerChoice
from .answer_check import Expectations, check_answer
from .messages import follows_tool_result, list_messages
from .redaction import PLACEHOLDER
from .summary import describe_tools, summarise_response
from .values import Json, as_list, as_object

# The text for each verdict, from the best verdict to the worst. `{}` is usable both as text and as JSON.
STAND_IN_TEXTS = {"usable": "{}", "unknown": PLACEHOLDER, "empty": "", "not_json": "not JSON", "bad_call": ""}
BAD_CALL = {"name": "tool", "arguments": "not JSON"}
IDENTIFIER = re.compile(r"[\w.-]{1,100}", re.ASCII)
ERROR_PREFIX = re.compile(r"(?:[\w.$]*(?:Error|Exception): ){0,4}")
# The node reads these causes from an error's message. Both sides are tested on tests/error_messages.json.
LEADING_CAUSES = {
    "the request did not finish within its total_timeout": r"the request did not finish within its total_timeout",
    "Client disconnected": r"(the )?client (has )?(disconnected|closed (the )?(connection|request))|context canceled",
    "Rate limit": r"(Error code: )?429\b|rate limit|too many requests",
    "Unauthorized": r"(Error code: )?40[13]\b|unauthorized|forbidden|(incorrect|invalid) (api key|x-api-key)",
    "Not found": r"(Error code: )?404\b|not found|the model \S+ does not exist",
    "Bad request": r"(Error code: )?(400|413|422)\b|bad request|the response was filtered due to"
    r"|(invalid|unsupported|unknown|missing required) (value|type|parameter|schema|request|')",
    "Service unavailable": r"(Error code: )?5\d\d\b|overloaded|internal server error|service unavailable",
}
ERROR_CAUSES = {
    "context_length_exceeded": r"context_?(window|length)_?(exceeded|error|overflow)|exceed_context_size"
    r"|maximum (context|prompt) length|(prompt|input) is too long"
    r"|exceeds? (the )?(model's |available )?context (window|limit|size|length)"
    r"|input token count.{0,40} exceeds the maximum|input tokens exceed the configured limit",
    "content_policy": r"guardrail|blocked_?pii|content_?(policy|filter)|budget_?exceeded|invalid_prompt"
    r"|content management policy",
    "insufficient_quota": r"credit balance is too low|insufficient[_ ](quota|balance|credits)|credits are depleted"
    r"|api key not valid|billing[_ ](error|not[_ ]active|hard[_ ]limit)|account is not active|spend_?limit_?reached",
    "exceeded your current quota": r"exceeded your current quota",
    "resource_exhausted": r"resource_?exhausted|gemini-api/docs/rate-limits",
    "model_not_found": r"notfound|model_not_found|model_decommissioned|has been (decommissioned|deprecated)",
    "BedrockException": r"BedrockException|Model(Stream)?ErrorException",
}


def _keep_identifier(value: Any) -> Any:
    return value if value is not None and IDENTIFIER.fullmatch(str(value)) else None


def redact_error(error: Json) -> Json:
    """A provider's message can quote the prompt, so only the names of the causes in it remain."""
    message = error.get("error_message") or ""
    start = ERROR_PREFIX.sub("", message.strip(), count=1)
    kinds = re.findall(r"\blitellm\.(\w+): ", message[: len(message) - len(start)])
    prefix = f"litellm.{kinds[0]}: " if kinds and kinds[0] in vars(litellm) else ""
    leading = [name for name, pattern in LEADING_CAUSES.items() if re.match(pattern, start, re.IGNORECASE)]
    causes = [name for name, pattern in ERROR_CAUSES.items() if re.search(pattern, message, re.IGNORECASE)]
    return {
        "error_code": _keep_identifier(error.get("error_code")),
        "error_class": _keep_identifier(error.get("error_class")),
        "error_message": prefix + "; ".join([*leading[:1], PLACEHOLDER, *causes]) if message else None,
    }


def _read_expectations(row: Json, request: Json | None, is_chat_format: bool) -> Expectations:
    """LiteLLM can rename and add tools, so a name is known if either the request or the log has it."""
    parameters = row["model_parameters"]
    tools = list(parameters["tools"])
    if request:
        tools += describe_tools({"model_parameters": request, "messages": list_messages(request)})
    names = [as_object(tool.get(str(tool["type"]))).get("name") for tool in tools]
    # Without the request, only a chat completion is known to add no tools in its conversation.
    is_complete = (request or row["call_type"] in ("acompletion", "completion")) and names and all(names)
    types = [str(as_object(parameters["response_format"]).get("type"))]
    native = [str(parameters[name]["format"]["type"]) for name in ("text", "output_config") if name in parameters]
    formats = {kind for kind in types + native if kind.startswith("json")}
    return Expectations(
        tool_names=frozenset(map(str, names)) if is_complete else None,
        text_tool_names=frozenset(str(tool["custom"]["name"]) for tool in tools if tool["type"] == "custom"),
        requires_json=bool(formats),
        may_be_fenced=formats == {"json_object"} and "claude" in f"{row['model']} {row['base_model']}".lower(),
        is_joined=bool(native) and is_chat_format,
        is_stream=bool(row["stream"]),
    )


def _check_logged_choice(choice: AnswerChoice, expected: Expectations) -> str:
    verdict = check_answer(choice.parts, expected)
    has_placeholder = any(part.kind != "call" and part.text == PLACEHOLDER for part in choice.parts)
    has_only_text = all(part.kind in ("text", "commentary") for part in choice.parts)
    return "unknown" if has_placeholder and has_only_text else verdict


def _describe_ending(row: Json, received: Answer | None) -> Json | None:
    """Prefers the logged response, because only the log has the provider's own finish reason."""
    logged = as_object(row["response"])
    if logged.get("choices") or "status" in logged or received is None:
        return logged or None
    choices = [{"finish_reason": choice.finish_reason} for choice in received.choices.values()]
    return summarise_response(received.response or {"choices": choices}, keep_text=False)


def _build_choice(logged: Json, verdict: str, request: Json) -> Json:
    # vLLM reports the caller's stop sequence as its reason.
    stops = [request.get("stop"), *as_list(request.get("stop")), *as_list(request.get("stop_sequences"))]
    names = ("finish_reason", "native_finish_reason")
    reasons = {name: None if logged[name] in stops else _keep_identifier(logged[name]) for name in names}
    calls = [{"type": "function", "function": BAD_CALL}] if verdict == "bad_call" else None
    return {**reasons, "message": {"content": STAND_IN_TEXTS[verdict], "tool_calls": calls}}


def _build_output(ending: Json, verdict: str) -> Json:
    text = {"type": "message", "content": [{"type": "output_text", "text": STAND_IN_TEXTS[verdict]}]}
    return {
        "status": _keep_identifier(ending["status"]),
        "stop_reason": _keep_identifier(ending.get("stop_reason")),
        "incomplete_details": {"reason": _keep_identifier(as_object(ending["incomplete_details"]).get("reason"))},
        "error": {"code": _keep_identifier(ending["error"]["code"])},
        "output": [{"type": "function_call", **BAD_CALL} if verdict == "bad_call" else text],
    }


def _build_response(row: Json, request: Json | None, received: Answer | None) -> Json | None:
    ending = _describe_ending(row, received)
    if ending is None or ending.get("object") == "interaction":
        return ending
    expected = _read_expectations(row, request, "choices" in ending)
    if received:
        verdicts = [check_answer(choice.parts, expected) for choice in received.choices.values()]
    else:
        logged = Answer()
        logged.add(ending)
        verdicts = [_check_logged_choice(choice, expected) for choice in logged.choices.values()]
    best = min(verdicts, key=list(STAND_IN_TEXTS).index, default="unknown")
    if "choices" not in ending:
        return {"id": ending["id"], **_build_output(ending, best)}
    # The log of a stream merges its choices, and one usable choice is enough.
    verdicts = verdicts if len(verdicts) == len(ending["choices"]) else [best] * len(ending["choices"])
    choices = [_build_choice(choice, verdict, request or {}) for choice, verdict in zip(ending["choices"], verdicts)]
    return {"id": ending["id"], "choices": choices}


def replace_answer(row: Json, request: Json | None, received: Answer | None) -> Json:
    """Returns the row with the hook's verdict in place of its answer, and without the names of tools.

    `request` and `received` are None if the hook has not seen them. It then checks what the log shows.
    """
    parameters = row["model_parameters"]
    # The prompt is hidden, so an empty answer is a failure only if no tool's result can have preceded it.
    is_after_tool = follows_tool_result(request) if request else bool(parameters["tools"])
    return {
        **row,
        "response": _build_response(row, request, received),
        "model_parameters": {**parameters, "tools": []},
        "secagg": {**row["secagg"], **({"follows_tool_result": True} if is_after_tool else {})},
    }
