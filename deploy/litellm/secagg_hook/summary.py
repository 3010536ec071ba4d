"""Reduces a model's response to what the node needs in order to check it."""

from __future__ import annotations

from typing import Any

from .answer_check import remove_reasoning
from .redaction import PLACEHOLDER
from .values import Json, as_list, as_object

# These parameters refer to earlier turns, prompts or servers whose tools the request does not list.
TOOL_SOURCES = ("previous_response_id", "conversation", "prompt", "mcp_servers")
# These items of OpenAI's input and blocks of Anthropic's messages add tools in the middle of a conversation.
TOOL_ADDITIONS = ("additional_tools", "tool_search_output", "tool_addition")


def summarise_response(response: Any, keep_text: bool, is_stream: bool = False) -> Json | None:
    """Keeps the tool calls and the first character of the text. JSON output is kept whole, to be validated."""

    def shorten(text: Any) -> Any:
        return text.strip()[:1] if isinstance(text, str) and not keep_text and text != PLACEHOLDER else text

    def summarise_text(text: Any) -> Any:
        return shorten(remove_reasoning(text) if is_stream and isinstance(text, str) else text)

    def summarise_part(part: Json) -> Json:
        field = "refusal" if part.get("type") == "refusal" else "text"
        return {"type": part.get("type", "output_text"), field: summarise_text(part.get(field) or "")}

    response = as_object(response)
    if isinstance(response.get("choices"), list):
        choices = []
        for choice in map(as_object, response["choices"]):
            message = as_object(choice.get("message"))
            extra = as_object(message.get("provider_specific_fields"))
            summary = {
                "content": summarise_text(message.get("content", choice.get("text"))),
                "tool_calls": message.get("tool_calls"),
                "function_call": message.get("function_call"),
                "refusal": shorten(message.get("refusal") or extra.get("refusal")),
                "provider_specific_fields": {"server_tool_calls": [1]} if extra.get("server_tool_calls") else None,
                "audio": {"present": True} if message.get("audio") else None,
                "images": [1] if message.get("images") else None,
            }
            # LiteLLM translates most of the providers' failures to the finish reason `stop`.
            native = as_object(choice.get("provider_specific_fields")).get("native_finish_reason")
            native = native or extra.get("stop_reason")
            choices.append(
                {"finish_reason": choice.get("finish_reason"), "native_finish_reason": native, "message": summary}
            )
        return {"id": response.get("id"), "choices": choices}
    if isinstance(response.get("output"), list):
        output = []
        for item in map(as_object, response["output"]):
            if item.get("type") == "message":
                parts = [summarise_part(as_object(part)) for part in as_list(item.get("content"))]
                output.append({"type": "message", "phase": item.get("phase"), "content": parts})
            elif item.get("type") != "reasoning":
                output.append({name: item.get(name) for name in ("type", "name", "arguments")})
        fields = {name: response.get(name) for name in ("id", "status", "incomplete_details")}
        # The code shows whether the caller or the model caused the status `failed`.
        return {**fields, "error": {"code": as_object(response.get("error")).get("code")}, "output": output}
    if response.get("object") == "interaction":
        return {name: response.get(name) for name in ("id", "object", "status")}
    return None


def describe_tools(payload: Json) -> list[Json]:
    """Returns the type and the name of each tool. An entry without a name means that the model may know other tools."""
    parameters = as_object(payload.get("model_parameters"))
    tools = list(map(as_object, as_list(parameters.get("tools"))))
    if not tools:
        return []
    members = [member for tool in tools for member in _list_members(tool)]
    return [*map(_describe_tool, members), *([{"type": "additional_tools"}] if _may_add_tools(payload) else [])]


def _list_members(tool: Json) -> list[Json]:
    members = as_list(tool.get("tools")) if tool.get("type") == "namespace" else []
    return list(map(as_object, members)) or [tool]


def _describe_tool(tool: Json) -> Json:
    kind = tool.get("type") or "function"
    if kind not in ("function", "custom"):
        return {"type": kind}
    name = (as_object(tool.get("function")) or as_object(tool.get("custom")) or tool).get("name")
    # Anthropic gives its ordinary tools the type `custom`, which for OpenAI means that the input is free text.
    if kind == "custom" and not (tool.get("input_schema") or tool.get("parameters")):
        return {"type": "custom", "custom": {"name": name}}
    return {"type": "function", "function": {"name": name}}


def _may_add_tools(payload: Json) -> bool:
    # LiteLLM 1.82 logs the parameters of the Responses API only if the response repeats them.
    sources = [as_object(payload.get(name)) for name in ("model_parameters", "response")]
    messages = list(map(as_object, as_list(payload.get("messages"))))
    blocks = [as_object(block) for message in messages for block in as_list(message.get("content"))]
    return any(source.get(name) for source in sources for name in TOOL_SOURCES) or any(
        item.get("type") in TOOL_ADDITIONS for item in messages + blocks
    )
