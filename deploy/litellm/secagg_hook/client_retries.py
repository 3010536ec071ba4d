"""Reads the header in which the SDKs of OpenAI and Anthropic number their own retries."""

from __future__ import annotations

from contextvars import ContextVar

from starlette.datastructures import Headers
from starlette.types import Scope

from .values import parse_amount

# On some pass-through routes, LiteLLM's log events do not show the request's headers.
is_within_retry: ContextVar[bool] = ContextVar("secagg_retry", default=False)


def is_client_retry(scope: Scope) -> bool:
    count = Headers(raw=list(scope.get("headers", ()))).get("x-stainless-retry-count")
    return (parse_amount(count) or 0) > 0
