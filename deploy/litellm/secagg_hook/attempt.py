"""One pass of a request through LiteLLM."""

from __future__ import annotations

import asyncio
import secrets
import time
import traceback
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any, NamedTuple

import aiohttp
import httpx
import openai
from starlette.exceptions import HTTPException
from starlette.types import Message, Receive, Scope

from .answer import Answer
from .deployments import find_model_group
from .redaction import is_call_redacted, may_rewrite_log, requests_redaction
from .response import ResponseObserver
from .values import Json, as_object

FALLBACK_SETTINGS = ("fallbacks", "context_window_fallbacks", "content_policy_fallbacks")
# The methods in which a guardrail checks a request or a whole response.
GUARDRAIL_METHODS = ("async_moderation_hook", "async_post_call_success_hook", "apply_guardrail")


def is_unsupported_parameter(error: Any) -> bool:
    """LiteLLM raises this error before it contacts the provider."""
    return type(error).__name__ == "UnsupportedParamsError"


def _is_guardrail_error(error: BaseException) -> bool:
    """A guardrail may raise any type of error, so only the traceback identifies it."""
    return any(frame.f_code.co_name in GUARDRAIL_METHODS for frame, _ in traceback.walk_tb(error.__traceback__))


def _is_router_error(error: BaseException) -> bool:
    modules = (frame.f_globals.get("__name__", "") for frame, _ in traceback.walk_tb(error.__traceback__))
    return any(name.startswith("litellm.router") for name in modules) and not _is_guardrail_error(error)


def is_provider_error(error: Any) -> bool:
    """Distinguishes errors of a provider or its connection from rejections by the proxy and its guardrails."""
    if isinstance(error, BaseException) and _is_guardrail_error(error):
        return False
    if isinstance(error, (openai.APIError, httpx.HTTPError, aiohttp.ClientError, asyncio.TimeoutError)):
        return not is_unsupported_parameter(error)
    return any(kind.__name__ == "BaseLLMException" for kind in type(error).__mro__)


class AttemptTimeout(asyncio.TimeoutError):
    status_code = 408


class FirstTokenTimeout(AttemptTimeout):
    pass


class Choice(NamedTuple):
    """The selection that led to an attempt."""

    model: str
    reason: str
    task: str | None = None
    # True if the node detected the task from the text.
    is_task_found: bool = False
    conversation: Json | None = None
    # Set to `application` or `judge` if the node has requested a score for the answer.
    scorer: str | None = None
    # Reports repeat this id. The node keeps a routed call without a valid id out of every round.
    ranking_id: str = "private"
    # For a fallback, the id of the ranking to which its cost belongs.
    fallback_of: str | None = None
    # The code of the problem that prevented a ranking.
    problem: str | None = None


class Attempt(ResponseObserver):
    """Connects the HTTP response with LiteLLM's log events, which may arrive before or after it, on any thread."""

    def __init__(self, path: str, choice: Choice | None = None, request_id: str | None = None) -> None:
        super().__init__(path)
        self.choice = choice
        # All attempts of one request have the same id.
        self.request_id = request_id
        self.is_client_retry = False
        self.started_at = time.time()
        # LiteLLM's UserAPIKeyAuth and request data, and the exception that failed the request.
        self.key: Any = None
        self.data: Json = {}
        self.error: Exception | None = None
        self.was_authorised = False
        # True if LiteLLM's log events refer to this attempt.
        self.is_linked = False
        # Stops the attempt if LiteLLM resolves its model to `best`. Returns False if the request cannot be routed.
        self.reroute: Callable[[], bool] = lambda: False
        # An error that LiteLLM returns to the caller in the route's format.
        self.rejection: HTTPException | None = None
        # The request fields that carry the policies of `best`.
        self.inherited: Json = {}
        # The metadata of the router's latest call. For a fallback, recent versions of LiteLLM change only a copy.
        self._routed_metadata: Json = {}
        self.routed_at = self.started_at
        self.lacks_finish_reason = False
        # The finish reasons that LiteLLM has replaced. They are stored by deployment because of fallbacks.
        self.native_finish_reasons: dict[Any, str] = {}
        # OpenRouter's usage objects with `is_byok`, by their token counts, because guardrails can make calls too.
        self.own_key_usage: dict[tuple[Any, Any], Json] = {}
        # The state of the report, guarded by the lock in Reporter.
        self.is_finished = False
        self.is_reported = False
        self.is_abandoned = False
        self.held_row: Json | None = None
        self.failed_models: set[str] = set()
        self.response_ids: list[str] = []
        # True if the call was reported as a successful answer of a provider.
        self.is_answered = False
        self.is_judge_call = False
        # For a call to the judge, the choice whose answer it grades.
        self.graded_choice: Choice | None = None
        # Unlike LiteLLM's call id, the caller cannot choose this id.
        self.score_id = secrets.token_hex(16) if choice and choice.scorer == "judge" else None
        # The request after all guardrails, as LiteLLM passed it to the provider. It is recorded only for the judge.
        self.sent: Json | None = None
        # True once the request or a log event has shown that the call is redacted.
        self.was_redacted = False
        # Each deployment's answer, if neither the log nor the caller's response may show its tool calls or its refusal.
        self.original_answers: dict[Any, Answer] = {}

    def observe(self, message: Message) -> None:
        super().observe(message)
        if message["type"] == "http.response.start" and self.status == 200 and (self.is_redacted or may_rewrite_log()):
            self.answer = Answer()

    @property
    def is_redacted(self) -> bool:
        """True if no text of this call may leave the hook."""
        details = as_object(getattr(self.data.get("litellm_logging_obj"), "model_call_details", None))
        if not self.was_redacted and (requests_redaction(self.data, {}, self.key) or is_call_redacted(details)):
            self.was_redacted = True
        return self.was_redacted

    def find_stream_failure(self) -> str | None:
        """Detects a stream that failed after its status was sent. A caller's disconnect is not a failure."""
        if self.status != 200 or not self.is_stream or not self.is_complete:
            return None
        if self.error is not None:
            return "broken_stream" if self.has_provider_error else None
        if self.find_error_event() is not None:
            return "error_event"
        # LiteLLM logs some errors, but ends the stream normally when it translates it to another format.
        if self.first_content_at is None and self.model_group in self.failed_models:
            return "error_event"
        return "broken_stream" if self.lacks_finish_reason or not self.has_final_event else None

    @property
    def metadata(self) -> Json:
        """LiteLLM's own metadata. The router records the selected deployment in it."""
        if self.route == "completions" or "litellm_metadata" not in self.data:
            return as_object(self.data.get("metadata"))
        return as_object(self.data["litellm_metadata"])

    def record_deployment(self, request: Json) -> None:
        """Records the router's selection from the arguments of a call to a provider."""
        info = request.get("model_info")
        for name in ("metadata", "litellm_metadata"):
            # The router stores one object in both places, which the JSON of a caller cannot imitate.
            if isinstance(info, dict) and as_object(request.get(name)).get("model_info") is info:
                self._routed_metadata, self.routed_at = request[name], time.time()
                # A retry on the same deployment starts a new answer.
                self.native_finish_reasons.pop(self.deployment_id, None)

    @property
    def deployment_id(self) -> Any:
        return as_object((self._routed_metadata or self.metadata).get("model_info")).get("id")

    @property
    def model_group(self) -> Any:
        return find_model_group(self.deployment_id) or (self._routed_metadata or self.metadata).get("model_group")

    @property
    def has_reached_router(self) -> bool:
        return "model_group" in self.metadata

    @property
    def has_provider_error(self) -> bool:
        return self.has_reached_router and is_provider_error(self.error)

    @property
    def is_model_denied(self) -> bool:
        """True if the caller's permissions, budgets or rate limits may have excluded this model only."""
        error = self.error
        if isinstance(error, HTTPException) and error.status_code == 429 and "model_per_" in str(error.detail):
            return True
        return error is not None and not self.was_authorised and not self.data

    @property
    def is_model_unavailable(self) -> bool:
        """True if LiteLLM rejected this model, and not the request, before contacting a provider."""
        kind = type(self.error)
        if (
            (kind is ValueError and self.error is not None and _is_router_error(self.error))
            or kind.__name__.startswith("RouterRateLimitError")
            or is_unsupported_parameter(self.error)
        ):
            # The router has no deployment for this request, or all deployments are cooling down.
            return self.has_reached_router
        return self.is_model_denied


current_attempt: ContextVar[Attempt | None] = ContextVar("secagg_attempt", default=None)


def find_attempt(event: Json) -> Any:
    """Returns the attempt to which LiteLLM's details of a call belong, or None."""
    # LiteLLM copies unknown request fields into the event, so the caller may have set this one.
    linked = event.get("secagg_attempt")
    if hasattr(linked, "is_reported"):
        return linked
    # The context also covers the calls that tools and guardrails make, so it is used only if linking was impossible.
    attempt = current_attempt.get()
    return attempt if attempt and attempt.data and not attempt.is_linked else None


def replay_body(content: bytes, receive: Receive, has_more: bool = False) -> Receive:
    """Returns an ASGI `receive` function that delivers the body, and then continues with `receive`."""
    messages: list[Message] = [{"type": "http.request", "body": content, "more_body": has_more}]

    async def replay() -> Message:
        return messages.pop() if messages else await receive()

    return replay


def with_content_length(scope: Scope, content: bytes) -> Json:
    """Returns a copy of the scope for another body."""
    headers = [header for header in scope["headers"] if header[0] not in (b"content-length", b"transfer-encoding")]
    return {**scope, "headers": [*headers, (b"content-length", b"%d" % len(content))]}
