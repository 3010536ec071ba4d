"""Records a provider's own finish reason, which LiteLLM often replaces with `stop` and then discards."""

from __future__ import annotations

from contextvars import ContextVar
from typing import Any

from .attempt import Attempt, find_attempt
from .diagnostics import never_fail
from .internals import find_internal, replace_internal

# The attempt whose response LiteLLM is parsing. It is None during the calls that tools and guardrails make.
parsed_attempt: ContextVar[Attempt | None] = ContextVar("secagg_parsed_attempt", default=None)


def _record_reason(reason: Any) -> None:
    with never_fail("read a finish reason"):
        attempt = parsed_attempt.get()
        if attempt and reason and isinstance(reason, str):
            attempt.native_finish_reasons[attempt.deployment_id] = reason


class RecordingReasonTable(dict[str, str]):
    """Replaces LiteLLM's table of reasons. Its translating function has a copy in every module that imports it."""

    def get(self, reason: Any, default: Any = None, /) -> Any:
        translation = super().get(reason, default)
        if translation != reason:
            _record_reason(reason)
        return translation


def record_translated_reasons() -> None:
    replace_internal("finish_reasons", RecordingReasonTable(find_internal("finish_reasons")))


def record_forwarded_reasons() -> None:
    """OpenRouter translates the reason itself and adds the original, which LiteLLM's log of a stream omits."""
    build = find_internal("build_choice")

    def build_and_record(choice: Any, *args: Any, **fields: Any) -> None:
        build(choice, *args, **fields)
        if choice.finish_reason == "stop" and fields.get("native_finish_reason") != "stop":
            _record_reason(fields.get("native_finish_reason"))

    replace_internal("build_choice", build_and_record)


def follow_streams() -> None:
    """LiteLLM parses a stream when the caller reads it, which can be in another task than the call."""
    read = find_internal("read_stream")

    async def read_for_attempt(stream: Any) -> Any:
        attempt = None
        with never_fail("inspect a stream"):
            attempt = find_attempt(stream.logging_obj.model_call_details)
        token = parsed_attempt.set(attempt)
        try:
            return await read(stream)
        finally:
            parsed_attempt.reset(token)

    replace_internal("read_stream", read_for_attempt)
