"""Attaches the hook to the steps of the proxy for which LiteLLM has no callback."""

from __future__ import annotations

import re
from typing import Any

import litellm
from starlette.types import ASGIApp, Receive, Scope, Send

from .attempt import current_attempt, find_attempt
from .client_retries import is_client_retry, is_within_retry
from .diagnostics import never_fail
from .finish_reasons import follow_streams, record_forwarded_reasons, record_translated_reasons
from .internals import check_internals, find_internal, replace_internal
from .original_answer import record_hidden_answer, record_translated_refusal
from .redaction import RequestRedaction, current_request, requests_redaction
from .values import Json, as_object

# Pass-through routes such as /anthropic/v1/messages are excluded, because they do not use the proxy's models.
ROUTES = re.compile(
    r"(/v1|/cursor|/engines/.+|/openai/deployments/.+)?(/chat)?/completions|/v1/messages|(/v1|/openai/v1)?/responses"
)
# The label is the same for every routed call, so it reveals nothing about the trial and admits no report to it.
ROUTED_MARK = {"secagg_ranking_id": "reported-by-hook"}


def _find_hook() -> Any:
    """Returns the registered callback. LiteLLM may execute this file again, so the class cannot be compared."""
    return next((callback for callback in litellm.callbacks if hasattr(callback, "handle_secagg_request")), None)


class HookMiddleware:
    """Runs outside LiteLLM's own middleware, which therefore sees every attempt as an ordinary request.

    One of those middlewares frees the budget that LiteLLM has reserved for a request.
    """

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        path, root = scope.get("path", ""), scope.get("root_path", "")
        path = path.removeprefix(root) if path.startswith(f"{root}/") else path
        hook = _find_hook() if scope.get("method") == "POST" and ROUTES.fullmatch(path) else None
        token = current_request.set(RequestRedaction(scope))
        retry_token = is_within_retry.set(is_client_retry(scope))
        try:
            if hook:
                await hook.handle_secagg_request(self._app, scope, receive, send)
            else:
                await self._app(scope, receive, send)
        finally:
            is_within_retry.reset(retry_token)
            current_request.reset(token)


def _add_middleware() -> None:
    app = find_internal("app")
    if app.middleware_stack is None:
        app.add_middleware(HookMiddleware)
    else:
        # The proxy loads callbacks during startup, when Starlette no longer allows `add_middleware`.
        app.middleware_stack = HookMiddleware(app.middleware_stack)


def _detect_redaction_early() -> None:
    """Reads the settings of a request and its key before any guardrail can call a model. A callback could run later."""
    check = find_internal("check_call")

    async def detect_and_check(user_api_key_dict: Any, data: Any, *args: Any, **options: Any) -> Any:
        with never_fail("check whether a request is redacted"):
            request = current_attempt.get() or current_request.get()
            if request and requests_redaction(as_object(data), {}, user_api_key_dict):
                request.was_redacted = True
        return await check(user_api_key_dict, data, *args, **options)

    replace_internal("check_call", detect_and_check)


def _record_original_answers() -> None:
    """Wraps the step in which LiteLLM copies an answer to the log, and redacts it."""
    build = find_internal("build_payload")

    def record_and_build(kwargs: Json | None, init_response_obj: Any, *args: Any, **options: Any) -> Any:
        with never_fail("inspect an answer"):
            record_hidden_answer(kwargs or {}, init_response_obj)
        return build(kwargs, init_response_obj, *args, **options)

    replace_internal("build_payload", record_and_build)


def _record_translated_refusals() -> None:
    translate = find_internal("translate_response")

    def record_and_translate(*args: Any, **options: Any) -> Any:
        with never_fail("inspect an answer"):
            details = getattr(options.get("logging_obj"), "model_call_details", None)
            record_translated_refusal(as_object(details), options.get("raw_response"))
        return translate(*args, **options)

    replace_internal("translate_response", record_and_translate)


def _flush_at_shutdown() -> None:
    """`atexit` is not enough, because uvicorn exits through the signal that stopped it."""
    shut_down = find_internal("shut_down")

    async def flush_and_shut_down(*args: Any, **options: Any) -> Any:
        with never_fail("deliver its last reports"):
            hook = _find_hook()
            if hook:
                await hook.flush()
        return await shut_down(*args, **options)

    replace_internal("shut_down", flush_and_shut_down)


def _watch_for_cut_streams() -> None:
    """LiteLLM hides a provider's disconnect and invents the finish reason `stop`. This wrapper records the event."""
    finish = find_internal("finish_stream")

    def finish_and_record(stream: Any, *args: Any, **options: Any) -> Any:
        with never_fail("inspect a stream"):
            attempt = find_attempt(stream.logging_obj.model_call_details)
            if attempt and not (stream.received_finish_reason or stream.intermittent_finish_reason):
                attempt.lacks_finish_reason = True
        return finish(stream, *args, **options)

    replace_internal("finish_stream", finish_and_record)


def _record_own_key_usage() -> None:
    """When LiteLLM sums the usage of a stream, it retains OpenRouter's fee and discards the provider's bill."""
    build = find_internal("build_usage")

    def build_and_record(usage: Any, *args: Any, **fields: Any) -> None:
        build(usage, *args, **fields)
        if fields.get("is_byok") is True:
            with never_fail("read a call's bill"):
                attempt = current_attempt.get()
                if attempt:
                    attempt.own_key_usage.setdefault((usage.prompt_tokens, usage.completion_tokens), fields)

    replace_internal("build_usage", build_and_record)


def _mark_routed_calls() -> None:
    """Labels the payload that all loggers receive, so that the node keeps their reports out of rounds too.

    A label in the request's metadata would miss the calls of tools and guardrails, and the caller could overwrite it.
    """
    build = find_internal("build_payload")

    def build_and_mark(kwargs: Json | None, *args: Any, **options: Any) -> Any:
        payload = build(kwargs, *args, **options)
        with never_fail("mark a routed call for other loggers"):
            attempt = find_attempt(kwargs or {}) or current_attempt.get()
            if payload and attempt and (attempt.choice or attempt.is_judge_call):
                metadata = payload["metadata"]
                metadata["spend_logs_metadata"] = {**as_object(metadata.get("spend_logs_metadata")), **ROUTED_MARK}
        return payload

    replace_internal("build_payload", build_and_mark)


def _record_sent_requests() -> None:
    """Wraps the last step at which guardrails change a request. A callback could run before some of them."""
    apply_hooks = find_internal("prepare_call")

    async def apply_and_record(kwargs: Json, *args: Any, **options: Any) -> Any:
        request = await apply_hooks(kwargs, *args, **options)
        with never_fail("record a prompt for the judge"):
            details = getattr(kwargs.get("litellm_logging_obj"), "model_call_details", {})
            attempt = find_attempt(details)
            if getattr(attempt, "score_id", None) or getattr(attempt, "is_judge_call", False):
                attempt.sent = dict(request or kwargs)
        return request

    replace_internal("prepare_call", apply_and_record)


def attach_to_proxy(has_judge: bool) -> None:
    """Attaches every part that this version of LiteLLM allows."""
    if getattr(litellm, "has_secagg_router", False):
        return
    litellm.has_secagg_router = True
    check_internals(has_judge)
    steps = [
        _add_middleware,
        _detect_redaction_early,
        _flush_at_shutdown,
        _watch_for_cut_streams,
        record_translated_reasons,
        record_forwarded_reasons,
        follow_streams,
        _record_own_key_usage,
        _mark_routed_calls,
        _record_original_answers,
        _record_translated_refusals,
    ]
    for step in [*steps, _record_sent_requests] if has_judge else steps:
        with never_fail("attach to the proxy"):
            step()
