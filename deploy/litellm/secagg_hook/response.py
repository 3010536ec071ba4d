"""Observes a response as the caller would receive it."""

from __future__ import annotations

import re
import time
from typing import Any

from starlette.types import Message

from .answer import Answer
from .values import Json, as_list, as_object, decode_object, filter_ids

# This pattern is anchored to the start of an event, so that output and echoed metadata cannot fake a failure.
ERROR_EVENT = re.compile(rb'^data: ?(\{(?:"error"|"type": ?"(?:error|response\.failed)").*)', re.MULTILINE)
FINAL_EVENTS = {
    "completions": re.compile(rb'^data: ?\[DONE\]|"finish_reason": ?"', re.MULTILINE),
    "messages": re.compile(rb'"type": ?"message_stop"'),
    "responses": re.compile(rb'"type": ?"response\.(?:completed|incomplete)"'),
}
FIRST_ID = re.compile(rb'"id": ?"([^"\\]+)"')
STOP_REASON = re.compile(rb'"stop_reason": ?"(\w+)"')
STREAM_END_BYTES = 4096
MAX_GRADED_RESPONSE_BYTES = 4 * 2**20
DELTA_FIELDS = (
    *("content", "text", "refusal", "reasoning_content", "thinking", "thinking_blocks"),
    *("tool_calls", "function_call", "partial_json", "audio", "images"),
)
# The other kinds of blocks are tool calls, which count as content as soon as they start.
TEXT_BLOCKS = (None, "text", "thinking", "message", "reasoning")


def has_content(event: Json) -> bool:
    """Returns True if a stream event of any format carries text, reasoning or a tool call."""
    choices = list(map(as_object, as_list(event.get("choices"))))
    block = as_object(event.get("content_block") or event.get("item"))
    parts = [block, event.get("delta"), *choices, *(choice.get("delta") for choice in choices)]
    if block.get("type") not in TEXT_BLOCKS or (isinstance(event.get("delta"), str) and event["delta"]):
        return True
    return any(as_object(part).get(name) for part in parts for name in DELTA_FIELDS)


def _decode_events(lines: list[bytes]) -> list[Json]:
    return [decode_object(line[len(b"data:") :]) for line in lines if line.startswith(b"data:")]


class ResponseObserver:
    def __init__(self, path: str) -> None:
        self.route = path.rpartition("/")[2]
        self.status = 0
        self.is_stream = False
        self.is_complete = False
        self.first_content_at: float | None = None
        self.last_content_at: float | None = None
        # The id under which the judge's score finds this call. While it is set, the whole response is retained.
        self.score_id: str | None = None
        # Set it before the body starts, in order to collect the answer.
        self.answer: Answer | None = None
        self._head = b""
        self._tail: list[bytes] = []
        self._tail_bytes = 0
        self._partial_line = b""

    def observe(self, message: Message) -> None:
        """Retains the response. Unless the judge needs it, a stream is reduced to its beginning and its last events."""
        if message["type"] == "http.response.start":
            self.status = message["status"]
            self.is_stream = b"event-stream" in dict(message.get("headers", [])).get(b"content-type", b"")
        elif message["type"] == "http.response.body":
            chunk = bytes(message.get("body", b""))
            self.is_complete = not message.get("more_body", False)
            if len(self._head) < STREAM_END_BYTES:
                self._head += chunk[:STREAM_END_BYTES]
            self._tail.append(chunk)
            self._tail_bytes += len(chunk)
            if self._tail_bytes > MAX_GRADED_RESPONSE_BYTES:
                self.score_id = None
            if self.is_stream:
                self._record_content(chunk)
                while not self.score_id and self._tail_bytes - len(self._tail[0]) >= STREAM_END_BYTES:
                    self._tail_bytes -= len(self._tail.pop(0))
            elif self.answer and self.is_complete:
                self.answer.add(decode_object(b"".join(self._tail)))

    def _record_content(self, chunk: bytes) -> None:
        events: list[Json] = []
        # Parsing all events would slow down every stream.
        if self.first_content_at is None or self.answer:
            *lines, self._partial_line = (self._partial_line + chunk).split(b"\n")
            events = _decode_events(lines)
        if self.answer:
            for event in events:
                self.answer.add(event)
        if self.first_content_at is None:
            if any(map(has_content, events)):
                self.first_content_at = self.last_content_at = time.time()
        elif b"delta" in chunk or b"choices" in chunk:
            self.last_content_at = time.time()

    @property
    def has_final_event(self) -> bool:
        return bool(FINAL_EVENTS[self.route].search(b"".join(self._tail)))

    def find_whole_answer(self) -> Answer | None:
        """Returns the collected answer if the caller has received all of it."""
        is_whole = self.answer and self.answer.choices and (self.is_complete or self.has_final_event)
        return self.answer if is_whole else None

    def find_stop_reason(self) -> str | None:
        """Returns the reason with which a stream on /v1/messages ended."""
        match = STOP_REASON.search(b"".join(self._tail)) if self.is_stream and self.route == "messages" else None
        return match[1].decode() if match else None

    def find_error_event(self) -> Json | None:
        """Returns the error object of the stream's first error event."""
        match = ERROR_EVENT.search(b"".join(self._tail)) if self.is_stream else None
        if match is None:
            return None
        event = decode_object(match[1])
        error = event.get("error") or as_object(event.get("response")).get("error") or event
        return error if isinstance(error, dict) else {"message": error}

    def read_response_ids(self) -> list[str]:
        """Returns the ids that the caller received. They often differ from the id in LiteLLM's log event."""
        if self.status != 200:
            return []
        content = b"".join(self._tail)
        ids: list[Any] = []
        if not self.is_stream:
            response = decode_object(content)
        else:
            ids += [match.decode() for match in FIRST_ID.findall(self._head)[:1]]
            final = _decode_events([line for line in content.splitlines() if FINAL_EVENTS["responses"].search(line)])
            response = as_object(final[-1].get("response")) if final else {}
        return filter_ids([*ids, response.get("id")])

    def read_events(self) -> list[Json]:
        """Returns the retained events of a stream, or else the whole response as a single event."""
        content = b"".join(self._tail)
        return _decode_events(content.splitlines()) if self.is_stream else [decode_object(content)]
