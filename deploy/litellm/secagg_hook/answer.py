"""Collects the texts and tool calls of a response in any format, from its events or from its whole body."""

from __future__ import annotations

from typing import Any

from .values import Json, as_list, as_object

THOUGHT_TYPES = ("reasoning", "thinking", "redacted_thinking")
FINAL_RESPONSE_EVENTS = ("response.completed", "response.incomplete", "response.failed")


class Part:
    """Its kind is `text`, `commentary`, `call`, or `other` for media, refusals and tools whose input is not JSON."""

    def __init__(self, kind: str, text: Any = None, name: Any = None) -> None:
        self.kind = kind
        self.name = ""
        self._fragments: list[str] = []
        self.extend(text, name)

    def extend(self, text: Any, name: Any = None) -> None:
        if isinstance(text, str):
            self._fragments.append(text)
        # A stream can repeat the name in every fragment, or split it.
        if isinstance(name, str) and name != self.name:
            self.name += name

    @property
    def text(self) -> str:
        return "".join(self._fragments)


def _parse_item(item: Json, text_kind: str = "text") -> list[Part]:
    """Parses an item of the Responses API, or a block of the Messages API."""
    kind = item.get("type")
    if kind == "message":
        text_kind = "commentary" if item.get("phase") == "commentary" else "text"
        return [part for child in as_list(item.get("content")) for part in _parse_item(as_object(child), text_kind)]
    if kind in ("text", "output_text"):
        return [Part(text_kind, item.get("text"))]
    if kind in ("function_call", "tool_use"):
        return [Part("call", item.get("arguments"), item.get("name"))]
    return [] if kind in THOUGHT_TYPES or item.get("refusal") == "" else [Part("other")]


def _parse_items(items: Any) -> list[Part]:
    return [part for item in as_list(items) for part in _parse_item(as_object(item))]


class AnswerChoice:
    def __init__(self) -> None:
        self.finish_reason: Any = None
        self.parts: list[Part] = []
        # The parts that later events can extend.
        self._open: dict[str, Part] = {}
        self._call_ids: dict[str, Any] = {}

    def add_message(self, message: Json, is_delta: bool) -> None:
        """Adds a chat message, or a fragment of one."""
        content, extra = message.get("content"), as_object(message.get("provider_specific_fields"))
        self.parts += _parse_items(content)
        self._find("text", "text").extend(content)
        for position, call in enumerate(map(as_object, as_list(message.get("tool_calls")))):
            slot = f"call {call.get('index') if is_delta else position}"
            # Some providers give all calls the same index.
            if call.get("id") and self._call_ids.setdefault(slot, call["id"]) != call["id"]:
                self._call_ids[slot] = call["id"]
                self._open.pop(slot, None)
            part, function = self._find(slot, "call"), as_object(call.get("function"))
            part.extend(function.get("arguments"), function.get("name"))
            if call.get("type") == "custom" or call.get("custom"):
                part.kind = "other"
        function = as_object(message.get("function_call"))
        if function:
            self._find("function", "call").extend(function.get("arguments"), function.get("name"))
        refusal = str(message.get("refusal") or extra.get("refusal") or "").strip()
        if refusal or message.get("audio") or message.get("images") or extra.get("server_tool_calls"):
            self._find("other", "other")

    def start_block(self, index: Any, block: Json) -> None:
        for part in _parse_item(block):
            self._open[f"block {index}"] = part
            self.parts.append(part)

    def extend_block(self, index: Any, delta: Json) -> None:
        if delta.get("type") == "text_delta":
            part = self._open.get(f"block {index}") or self._find("text", "text")
            part.extend(delta.get("text"))
        elif f"block {index}" in self._open:
            self._open[f"block {index}"].extend(delta.get("partial_json"))

    def _find(self, slot: str, kind: str) -> Part:
        if slot not in self._open:
            self._open[slot] = Part(kind)
            self.parts.append(self._open[slot])
        return self._open[slot]


class Answer:
    def __init__(self) -> None:
        self.choices: dict[str, AnswerChoice] = {}
        # The final object of the Responses API, without its output.
        self.response: Json | None = None

    def add(self, event: Json) -> None:
        """Accepts an event of a stream, or a whole response. It ignores anything else."""
        kind, delta = event.get("type"), as_object(event.get("delta"))
        if "choices" in event:
            self._add_choices(as_list(event["choices"]))
        elif "output" in event or kind in FINAL_RESPONSE_EVENTS:
            self._add_response(event if "output" in event else as_object(event.get("response")))
        elif kind == "response.output_item.done":
            self._find_choice().parts += _parse_item(as_object(event.get("item")))
        elif kind == "message":
            self._find_choice().parts += _parse_items(event.get("content"))
            self._find_choice().finish_reason = event.get("stop_reason")
        elif kind == "content_block_start":
            self._find_choice().start_block(event.get("index"), as_object(event.get("content_block")))
        elif kind == "content_block_delta":
            self._find_choice().extend_block(event.get("index"), delta)
        elif kind == "message_delta":
            self._find_choice().finish_reason = delta.get("stop_reason")

    def _add_choices(self, items: list[Any]) -> None:
        for position, item in enumerate(map(as_object, items)):
            is_delta = "message" not in item
            choice = self._find_choice(item.get("index") or 0 if is_delta else position)
            choice.finish_reason = item.get("finish_reason") or choice.finish_reason
            message = as_object(item.get("delta" if is_delta else "message"))
            choice.add_message(message or {"content": item.get("text")}, is_delta)

    def _add_response(self, response: Json) -> None:
        self.response = {**response, "output": []}
        choice, parts = self._find_choice(), _parse_items(response.get("output"))
        # Some providers omit the items from the final event.
        if any(part.kind in ("call", "other") or part.text for part in parts):
            choice.parts = parts

    def _find_choice(self, index: Any = 0) -> AnswerChoice:
        if str(index) not in self.choices:
            self.choices[str(index)] = AnswerChoice()
        return self.choices[str(index)]
