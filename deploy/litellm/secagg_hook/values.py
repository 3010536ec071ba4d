"""Helpers for JSON values whose shape is unknown."""

from __future__ import annotations

import hashlib
import json
import math
from contextlib import suppress
from typing import Any

from pydantic_core import PydanticSerializationError, from_json, to_json

Json = dict[str, Any]
# Limits of the node's API.
MAX_CANDIDATES = 200
MAX_IDS = 64
MAX_ID_LENGTH = 4096
MAX_TOKENS = 10**9


def parse_amount(value: Any) -> float | None:
    """Returns a finite, non-negative number. Strings are accepted, because YAML reads `1e-6` as a string."""
    with suppress(TypeError, ValueError, OverflowError):
        amount = float(value)
        if 0 <= amount < math.inf and not isinstance(value, bool):
            return amount
    return None


def as_object(value: Any) -> Json:
    return value if isinstance(value, dict) else {}


def as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else []


def filter_ids(values: list[Any]) -> list[str]:
    """Returns the distinct values that the node accepts as ids."""
    ids = [value for value in values if isinstance(value, str) and 0 < len(value) <= MAX_ID_LENGTH]
    return list(dict.fromkeys(ids))[-MAX_IDS:]


def encode_json(value: Any) -> bytes:
    """Uses Pydantic's encoder, which is faster than `json` and which every version of LiteLLM requires."""
    try:
        return to_json(value, fallback=str, inf_nan_mode="null")
    except PydanticSerializationError:  # Pydantic rejects lone surrogates, which LiteLLM accepts.
        return json.dumps(value, default=str).encode()


def decode_object(content: bytes) -> Json:
    """Parses a JSON object. Returns an empty object for any other content."""
    for parse in (from_json, json.loads):
        with suppress(ValueError, RecursionError):
            return as_object(parse(content))
    return {}


def compute_digest(*values: Any) -> str:
    return hashlib.sha256(encode_json(values)).hexdigest()
