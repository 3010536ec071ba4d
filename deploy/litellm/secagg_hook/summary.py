"""Reduces a model's response to what the node needs in order to check it."""

from __future__ import annotations

from typing import Any

from .values import Json, as_list, as_object


def summarise_response(response: Any, keep_text: bool) -> Json | None:
    """Keeps the tool calls and the first character of the text. JSON output is kept whole, to be validated."""

    def shorten(text: Any) -> Any:
        return text.strip()[:1] if isinstance(text, str) and not keep_text else text

    response = as_object(response)
    if isinstance(response.get("choices"), list):
        choices = []
        for choice in map(as_object, response["choices"]):
            message = as_object(choice.get("message"))
            summary = {
                "content": shorten(message.get("content", choice.get("text"))),
                "tool_calls": message.get("tool_calls"),
                "function_call": message.get("function_call"),
                "audio": {"present": True} if message.get("audio") else None,
                "images": [1] if message.get("images") else None,
            }
            # LiteLLM translates most of the providers' failures to the finish reason `stop`.
            native = as_object(choice.get("provider_specific_fields")).get("native_finish_reason")
            choices.append(
                {"finish_reason": choice.get("finish_reason"), "native_finish_reason": native, "message": summary}
            )
        return {"id": response.get("id"), "choices": choices}
    if isinstance(response.get("output"), list):
        output = []
        for item in map(as_object, response["output"]):
            if item.get("type") == "message":
                texts = [
                    part.get("text") or part.get("refusal") for part in map(as_object, as_list(item.get("content")))
                ]
                output += [{"type": "output_text", "text": shorten(text)} for text in texts if shorten(text)]
            elif item.get("type") != "reasoning":
                output.append({name: item.get(name) for name in ("type", "name", "arguments")})
        return {**{name: response.get(name) for name in ("id", "status", "incomplete_details")}, "output": output}
    if response.get("object") == "interaction":
        return {name: response.get(name) for name in ("id", "object", "status")}
    return None


def name_tools(tools: Any) -> list[Json]:
    names = [(as_object(tool.get("function")) or tool).get("name") for tool in map(as_object, as_list(tools))]
    return [{"type": "function", "function": {"name": name}} for name in names]
