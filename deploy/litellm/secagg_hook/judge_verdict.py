"""Defines the judge's verdict, and reads the score from its reply."""

from __future__ import annotations

import re
import unicodedata

from .values import Json, as_list, as_object

THINKING_START = re.compile(r"<(?:think|thinking|reasoning)>|\[THINK\]")
THINKING_END = re.compile(r"</(?:think|thinking|reasoning)>|\[/THINK\]")
OBJECT_START = re.compile(r'\s*(?:```(?:json)?\s*)?\{\s*"', re.IGNORECASE)
SCORE_VALUE = re.compile(r"""\s*(["']?)(\d{1,9}(?:\.\d{1,20})?|\.\d{1,20})\1\s*(?:\}|,\s*["'}])""")


def choose_score_field(graded_text: str, code: str) -> str:
    """Returns a field name that does not occur in the graded text, so that no quotation can pass as the verdict.

    `code` must have been drawn after the text was written. The usual name is constant, because providers cache schemas.
    """
    return f"score_{code[:12]}" if "score" in unicodedata.normalize("NFKC", graded_text).casefold() else "score"


def build_verdict_format(field: str) -> Json:
    """Returns the `response_format` for a judge with structured output. Some providers reject numeric bounds."""
    properties = {"reason": {"type": "string"}, field: {"type": "number"}}
    schema = {"type": "object", "properties": properties, "required": list(properties), "additionalProperties": False}
    return {"type": "json_schema", "json_schema": {"name": "verdict", "strict": True, "schema": schema}}


def _read_first_choice(response: Json) -> Json:
    return as_object(next(iter(as_list(response.get("choices"))), None))


def is_reply_truncated(response: Json) -> bool:
    return _read_first_choice(response).get("finish_reason") == "length"


def parse_verdict(response: Json, field: str) -> float | None:
    """Returns the value of `field` after the judge's thinking, unless it is missing, invalid or ambiguous.

    The reply need not be valid JSON, because judges add prose and code fences, and fail to escape quotes and LaTeX.
    """
    text = as_object(_read_first_choice(response).get("message")).get("content")
    if not isinstance(text, str) or is_reply_truncated(response):
        return None
    # A reply that starts with its verdict has no thinking, even if its reason mentions a tag.
    if not OBJECT_START.match(text):
        text = THINKING_END.split(text)[-1]
    if THINKING_START.match(text.lstrip()):
        return None
    scores = set()
    for name in re.finditer(rf"""(["']){re.escape(field)}\1\s*:""", text, re.IGNORECASE | re.ASCII):
        value = SCORE_VALUE.match(text, name.end())
        scores.add(float(value[2]) if value and float(value[2]) <= 1 else None)
    return scores.pop() if len(scores) == 1 else None
