"""Checks an answer's content by the rules of the node's failures.ts, for calls whose text the node may not see."""

from __future__ import annotations

import json
import re
from typing import NamedTuple, NoReturn

from .answer import Part
from .redaction import PLACEHOLDER

CODE_BLOCK = re.compile(r"```(?:json)?[ \t]*\r?\n(.*)\n[ \t]*```", re.DOTALL | re.IGNORECASE)
# Matches a brace or an unescaped quote in reversed text.
REVERSED_DELIMITER = re.compile(r'[{}]|"(?=(?:\\\\)*(?!\\))')


class Expectations(NamedTuple):
    # The names of the offered tools, or None if the model may know others.
    tool_names: frozenset[str] | None = None
    # The custom tools, whose input is free text.
    text_tool_names: frozenset[str] = frozenset()
    requires_json: bool = False
    may_be_fenced: bool = False
    # True if LiteLLM has joined the answer's messages, so that commentary can precede the JSON.
    is_joined: bool = False
    is_stream: bool = False


def remove_reasoning(text: str) -> str:
    """With `merge_reasoning_content_in_choices`, a stream starts with its reasoning. The tag may never close."""
    return text.partition("</think>")[2] if text.lstrip().startswith("<think>") else text


def _reject_constant(name: str) -> NoReturn:
    raise ValueError("JSON has no NaN or Infinity")


def is_valid_json(text: str) -> bool:
    try:
        # Python limits the number of digits in an integer, but JSON does not.
        json.loads(text, parse_int=len, parse_constant=_reject_constant)
    except RecursionError:
        return True
    except ValueError:
        return False
    return True


def _find_trailing_object(text: str) -> str:
    """Returns the only suffix that can be a JSON object. Valid JSON can be matched backwards, in linear time."""
    depth, is_in_string = 0, False
    for match in REVERSED_DELIMITER.finditer(text[::-1]) if text.endswith("}") else ():
        is_in_string ^= match[0] == '"'
        if not is_in_string:
            depth += {"}": 1, "{": -1}.get(match[0], 0)
            if depth == 0:
                return text[-match.end() :]
    return ""


def _has_json(text: str, expected: Expectations) -> bool:
    trimmed = text.strip()
    block = CODE_BLOCK.fullmatch(trimmed) if expected.may_be_fenced else None
    if is_valid_json(block[1] if block else text):
        return True
    # Broken JSON can end with a valid inner object, so a text that starts like JSON must be valid as a whole.
    return expected.is_joined and not trimmed.startswith("{") and is_valid_json(_find_trailing_object(trimmed))


def _is_bad_call(call: Part, expected: Expectations) -> bool:
    if call.name in expected.text_tool_names:
        return False
    # A tool without parameters may be called without arguments.
    if call.text.strip() not in ("", PLACEHOLDER) and not is_valid_json(call.text):
        return True
    return bool(call.name) and expected.tool_names is not None and call.name not in expected.tool_names


def check_answer(parts: list[Part], expected: Expectations) -> str:
    """Returns `usable`, `empty`, `not_json` or `bad_call`."""
    if any(part.kind == "call" and _is_bad_call(part, expected) for part in parts):
        return "bad_call"
    if any(part.kind in ("call", "other") for part in parts):
        return "usable"
    text = "".join(part.text for part in parts if part.kind == "text" or not expected.requires_json)
    text = remove_reasoning(text) if expected.is_stream else text
    if not text.strip():
        return "empty"
    return "not_json" if expected.requires_json and not _has_json(text, expected) else "usable"
