"""Converts requests and answers of any route to plain text for the judge."""

from __future__ import annotations

import re
from typing import Any, NamedTuple

from .values import Json, as_list, as_object, encode_json

REASONING_TYPES = ("reasoning", "thinking", "redacted_thinking")
# These types only wrap other content.
WRAPPER_TYPES = (None, "message", "text", "input_text", "output_text", "refusal", "tool_result", "function_call_output")
WRAPPED_FIELDS = ("text", "content", "input", "output", "refusal", "tool_calls", "function_call")
CALL_TYPES = (None, "function_call", "custom_tool_call", "tool_use", "server_tool_use")
MEDIA_TYPE = re.compile(r"image|audio|video|screenshot|^container_|^(input_|output_)?file$|code_execution_output")
OPAQUE_FIELDS = ("id", "call_id", "tool_use_id", "encrypted_content", "signature")
TOOL_CREDENTIALS = ("authorization", "headers", "server_url")


class Turn(NamedTuple):
    role: str
    text: str


def contains_media(value: Any) -> bool:
    """Detects pictures, sound and files at any depth."""
    if not isinstance(value, dict):
        return any(map(contains_media, as_list(value)))
    if value.get("images") or value.get("audio") or MEDIA_TYPE.search(str(value.get("type"))):
        return True
    # The arguments of a tool call are text, whatever their fields are named.
    return any(contains_media(item) for name, item in value.items() if name not in ("input", "arguments", "action"))


def _omit_opaque_fields(value: Any) -> Any:
    if isinstance(value, list):
        return list(map(_omit_opaque_fields, value))
    if not isinstance(value, dict):
        return value
    return {
        name: item if name in ("input", "arguments") else _omit_opaque_fields(item)
        for name, item in value.items()
        if item is not None and name not in OPAQUE_FIELDS
    }


def render_content(value: Any) -> str:
    """Converts messages of any format to plain text, without the model's reasoning. Unknown items appear as JSON."""
    if isinstance(value, list):
        return "\n".join(filter(None, map(render_content, value)))
    if hasattr(value, "model_dump"):
        value = value.model_dump()
    if not isinstance(value, dict):
        return value if isinstance(value, str) else ""
    if value.get("type") in REASONING_TYPES:
        return ""
    call = as_object(value.get("custom") or value.get("function")) or value
    if call.get("type") in CALL_TYPES and "name" in call and ("arguments" in call or "input" in call):
        arguments = call.get("arguments", call.get("input"))
        return (
            f"[tool call] {call['name']} {arguments if isinstance(arguments, str) else encode_json(arguments).decode()}"
        )
    if value.get("type") in WRAPPER_TYPES:
        return render_content([value.get(name) for name in WRAPPED_FIELDS])
    return "[attachment]" if contains_media(value) else f"[item] {encode_json(_omit_opaque_fields(value)).decode()}"


def _split_message(message: Any) -> list[Turn]:
    """Anthropic's API puts tool results in user messages, and the Responses API has items without a role."""
    fields = as_object(message.model_dump() if hasattr(message, "model_dump") else message)
    role, content = fields.get("role"), fields.get("content")
    if not fields:
        return [Turn("user", render_content(message))]
    if not isinstance(role, str):
        return [Turn("tool" if str(fields.get("type")).endswith("_output") else "assistant", render_content(fields))]
    if role == "user" and isinstance(content, list):
        results = [part for part in content if as_object(part).get("type") == "tool_result"]
        others = [part for part in content if as_object(part).get("type") != "tool_result"]
        return [Turn("tool", render_content(results)), Turn("user", render_content(others))]
    return [Turn("system" if role == "developer" else role, render_content(fields))]


def list_turns(request: Json) -> list[Turn]:
    messages = request.get("messages") or request.get("input") or request.get("prompt")
    turns = [Turn("system", render_content([request.get("system"), request.get("instructions")]))]
    for message in messages if isinstance(messages, list) else [messages]:
        turns += _split_message(message)
    return [turn for turn in turns if turn.text.strip()]


def render_tools(request: Json) -> str:
    tools = as_list(request.get("tools")) + as_list(request.get("functions"))
    tools = [{name: value for name, value in as_object(tool).items() if name not in TOOL_CREDENTIALS} for tool in tools]
    return encode_json(tools).decode() if tools else ""
