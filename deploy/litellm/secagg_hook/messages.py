"""Reads the text of a request in any of the four request formats."""

from __future__ import annotations

from typing import Any

from .values import Json, as_list, as_object

TEXT_PARTS = ("text", "input_text", "output_text")
EXCERPT_END = 2000
MAX_EXCERPT_TOTAL = 48_000


def list_messages(body: Json) -> list[Json]:
    source = body.get("messages") or body.get("input") or body.get("prompt")
    items = [source] if isinstance(source, str) else as_list(source)
    return [{"role": "user", "content": item} if isinstance(item, str) else as_object(item) for item in items]


def list_texts(message: Json) -> list[str]:
    content = message.get("content")
    parts = [part.get("text") for part in map(as_object, as_list(content)) if part.get("type") in TEXT_PARTS]
    return list(filter(None, [text.strip() for text in parts or [content] if isinstance(text, str)]))


def follows_tool_result(body: Json) -> bool:
    """Checks for a tool's result after the model's last message, as the node does for LiteLLM's own log."""
    for message in reversed(list_messages(body)):
        if message.get("role") == "assistant":
            return False
        if message.get("role") in ("tool", "function") or str(message.get("type")).endswith("_call_output"):
            return True
        if any(as_object(part).get("type") == "tool_result" for part in as_list(message.get("content"))):
            return True
    return False


def _keep_ends(items: list[Any], first: int, last: int) -> list[Any]:
    return items if len(items) <= first + last else items[:first] + items[-last:]


def excerpt_user_messages(body: Json) -> list[Json]:
    """Returns the text from which the node detects the task.

    Each part is shortened separately, because coding agents put the user's words between long reminders.
    """
    messages = [list_texts(message) for message in list_messages(body) if message.get("role") == "user"]
    excerpts: list[Json] = []
    total = 0
    for texts in reversed(_keep_ends([texts for texts in messages if texts], 3, 8)):
        content = "\n".join(
            text if len(text) <= 2 * EXCERPT_END else f"{text[:EXCERPT_END]}\n{text[-EXCERPT_END:]}"
            for text in _keep_ends(texts, 2, 6)
        )
        if total + len(content) <= MAX_EXCERPT_TOTAL:
            total += len(content)
            excerpts.insert(0, {"role": "user", "content": content})
    return excerpts
