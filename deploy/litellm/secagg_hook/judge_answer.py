"""Reconstructs the answer that a caller received, so that the judge reads all of it."""

from __future__ import annotations

from typing import Any

from .judge_rendering import contains_media, render_content
from .values import Json, as_list, as_object

# A stream may repeat these fields in every fragment.
REPEATED_FIELDS = ("type", "role", "id", "name")


def _merge_fragment(whole: Json, fragment: Json) -> None:
    for name, value in fragment.items():
        earlier = whole.get(name)
        if isinstance(value, dict):
            whole[name] = as_object(earlier)
            _merge_fragment(whole[name], value)
        elif not earlier:
            whole[name] = value
        elif type(value) in (str, list) and not (name in REPEATED_FIELDS and value == earlier):
            whole[name] = earlier + value if type(earlier) is type(value) else [earlier, value]


def _join_choices(events: list[Json]) -> list[Any]:
    """Returns one answer for each choice of a chat or text completion stream."""
    messages: dict[Any, Json] = {}
    calls: dict[Any, Json] = {}
    for choice in (as_object(choice) for event in events for choice in as_list(event.get("choices"))):
        delta = dict(as_object(choice.get("delta"))) or {"content": choice.get("text")}
        for call in map(as_object, as_list(delta.pop("tool_calls", None))):
            _merge_fragment(calls.setdefault(call.get("index"), {}), call)
        _merge_fragment(messages.setdefault(choice.get("index") or 0, {}), delta)
    return [{**message, "tool_calls": list(calls.values())} for message in messages.values()]


def _join_blocks(events: list[Json]) -> list[Json]:
    """Returns the content of a stream on /v1/messages."""
    blocks: dict[Any, Json] = {}
    for event in events:
        if event.get("type") in ("content_block_start", "content_block_delta"):
            fragment = dict(as_object(event.get("content_block") or event.get("delta")))
            if event["type"] == "content_block_delta":
                fragment = {"text": fragment.get("text"), "input": fragment.get("partial_json")}
            _merge_fragment(blocks.setdefault(event.get("index"), {}), {n: v for n, v in fragment.items() if v})
    return list(blocks.values())


def _list_output(events: list[Json]) -> list[Any]:
    """Returns the items of a stream on /v1/responses. Some providers omit them from the final event."""
    finals = [event for event in events if event.get("type") in ("response.completed", "response.incomplete")]
    output = [item for event in finals[-1:] for item in as_list(as_object(event.get("response")).get("output"))]
    finished = [event.get("item") for event in events if event.get("type") == "response.output_item.done"]
    return max(output, finished, key=lambda items: (contains_media(items), len(render_content(items))))


def render_answer(events: list[Json], is_stream: bool) -> str | None:
    """Accepts a stream's events, or a whole response as the only event.

    Returns None if text cannot represent the answer, because it contains media or has several choices.
    """
    if is_stream:
        answers = _join_choices(events) or [_join_blocks(events) or _list_output(events)]
    else:
        answers = [as_object(choice).get("message") or choice for choice in as_list(events[0].get("choices"))]
        answers = answers or [events[0].get("output") or events[0].get("content")]
    return None if len(answers) > 1 or contains_media(answers) else render_content(answers).strip()
