"""Records a provider's answer before LiteLLM redacts it or translates it to another API.

A translation can repair or discard a tool's arguments, and turns a refusal into text or omits it. The response that the
caller receives then has another outcome than the model's answer.
"""

from __future__ import annotations

from typing import Any

from .answer import Answer
from .attempt import Attempt
from .redaction import PLACEHOLDER, may_rewrite_log
from .values import Json, as_list, as_object


def _dump_response(response: Any) -> Json:
    return as_object(response.model_dump(warnings=False) if hasattr(response, "model_dump") else response)


def _record_answer(attempt: Attempt, response: Json) -> None:
    """For an answer with only text, the caller's response is the better evidence."""
    answer = Answer()
    answer.add(response)
    parts = [part for choice in answer.choices.values() for part in choice.parts]
    if any(part.kind in ("call", "other") for part in parts) and all(part.text != PLACEHOLDER for part in parts):
        # LiteLLM can log an answer again after a callback has changed it.
        attempt.original_answer = attempt.original_answer or answer


def record_hidden_answer(attempt: Attempt | None, response: Any) -> None:
    """Records the answer that the log would have had without redaction."""
    # The log of a stream merges its choices.
    if attempt and attempt.data.get("n") in (None, 1) and (attempt.is_redacted or may_rewrite_log()):
        _record_answer(attempt, _dump_response(response))


def record_translated_refusal(attempt: Attempt | None, response: Any) -> None:
    """Records a refusal of the Responses API, which LiteLLM omits from its log with or without redaction."""
    if attempt:
        fields = _dump_response(response)
        parts = [part for item in as_list(fields.get("output")) for part in as_list(as_object(item).get("content"))]
        if any(as_object(part).get("refusal") for part in parts):
            _record_answer(attempt, fields)
