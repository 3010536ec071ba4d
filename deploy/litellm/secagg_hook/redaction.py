"""Detects the settings with which LiteLLM hides a call's text from its loggers."""

from __future__ import annotations

import threading
from collections.abc import Mapping
from contextlib import suppress
from contextvars import ContextVar
from typing import Any

import litellm
from starlette.types import Scope

from .internals import find_internal
from .values import Json, as_list, as_object, decode_object

PLACEHOLDER = "redacted-by-litellm"
REDACTION_HEADERS = ("litellm-enable-message-redaction", "x-litellm-enable-message-redaction")
# Excluding one of these fields from LiteLLM's logging payload counts as redaction.
TEXT_FIELDS = ("messages", "response", "error_information")


class RequestRedaction:
    """Records whether a request is redacted. On many routes, LiteLLM's log events do not show this."""

    def __init__(self, scope: Scope) -> None:
        self.was_redacted = any(name.decode("latin-1") in REDACTION_HEADERS for name, _ in scope.get("headers", ()))


current_request: ContextVar[RequestRedaction | None] = ContextVar("secagg_request", default=None)


def has_lost_context() -> bool:
    """At exit, LiteLLM logs its queued calls without their context. Any of them may have been redacted or routed."""
    # Python marks the main thread as stopped before it runs the first `atexit` handler.
    return current_request.get() is None and not threading.main_thread().is_alive()


def list_excluded_fields() -> list[Any]:
    return list(getattr(litellm, "standard_logging_payload_excluded_fields", None) or ())


def list_logging_settings(body: Json, key: Any) -> list[Json]:
    """Returns the objects in which a request, its key or its team can set a logging option."""
    sources = [body]
    for value in (body.get("metadata"), body.get("litellm_metadata")):
        sources.append(decode_object(value.encode(errors="replace")) if isinstance(value, str) else as_object(value))
    teams = map(as_object, as_list(getattr(litellm, "default_team_settings", None)))
    entries = [team for team in teams if key and team.get("team_id") == key.team_id]
    for metadata in map(as_object, (key.metadata, key.team_metadata) if key else ()):
        entries += [metadata, *map(as_object, [*as_list(metadata.get("logging")), metadata.get("callback_settings")])]
    return [*sources, *entries, *(as_object(entry.get("callback_vars")) for entry in entries)]


def turns_off_logging(settings: Json) -> bool:
    """Any value but a clear no counts, because it can also be encrypted or name an environment variable."""
    return str(settings.get("turn_off_message_logging")).lower() not in ("none", "false", "0", "")


def requests_redaction(body: Json, headers: Mapping[str, Any], key: Any) -> bool:
    """Checks the settings that are known before the call. Unlike in LiteLLM, none of them can override another."""
    return (
        bool(litellm.turn_off_message_logging)
        or any(name in TEXT_FIELDS for name in list_excluded_fields())
        or any(name in headers for name in REDACTION_HEADERS)
        or any(map(turns_off_logging, list_logging_settings(body, key)))
    )


def is_call_redacted(details: Json) -> bool:
    """Checks LiteLLM's details of a call, and the request within which LiteLLM makes that call."""
    if getattr(current_request.get(), "was_redacted", False) or has_lost_context():
        return True
    # The hook reports a missing function at startup, and its own checks cover the documented settings.
    with suppress(Exception):
        if find_internal("should_redact")(details):
            return True
    payload = as_object(details.get("standard_logging_object"))
    return requests_redaction({}, {}, None) or payload.get("messages") == [{"role": "user", "content": PLACEHOLDER}]


def may_rewrite_log() -> bool:
    """Checks for a callback that masks or redacts the payload which all loggers share."""
    return any(
        getattr(callback, "message_logging", True) is not True
        or "logging_only" in str(getattr(callback, "event_hook", ""))
        for callback in [*litellm.callbacks, *getattr(litellm, "_async_success_callback", ())]
    )
