"""Submits a request for `best` under the name of one candidate at a time, until one of them answers."""

from __future__ import annotations

import asyncio
import re
import secrets
from typing import Any, Protocol

import fastapi
import litellm
from starlette.requests import Request
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from .attempt import Attempt, Choice, replay_body, with_content_length
from .authentication import Authenticator
from .caller import Caller
from .client_retries import is_client_retry
from .denials import Denials
from .deployments import Candidate, get_models, resolve_alias
from .diagnostics import never_fail
from .eligibility import filter_permitted
from .judge import Judge
from .planner import Plan, Planner
from .policies import inherit_policies
from .redaction import RequestRedaction
from .reporter import Reporter
from .settings import BOOLEANS, PREFERENCES, Settings
from .submission import Submission
from .values import Json, as_object, compute_digest, decode_object, encode_json

MODEL_IN_PATH = re.compile(r"(/engines/|/openai/deployments/).+?((?:/chat)?/completions)$")
# The number of providers that may fail for one call. The limit bounds the cost of a request that no model accepts.
MAX_PROVIDER_FAILURES = 3
# LiteLLM recognises only some providers' content policy errors, and none on /v1/messages. Its own messages can name
# the setting `content_policy_fallbacks`.
CONTENT_POLICY = re.compile(
    r"content[_ ]?(policy(?!_fallback)|filter|management)|safety system|usage polic|invalid_prompt", re.IGNORECASE
)
# A larger request is passed to LiteLLM unchanged.
MAX_BODY_BYTES = 100 * 2**20


class HookServices(Protocol):
    """The components that all requests share."""

    settings: Settings
    authenticator: Authenticator
    denials: Denials
    planner: Planner
    reporter: Reporter
    judge: Judge


def _find_invalid_header(request: Request) -> str | None:
    if request.headers.get("x-secagg-prefer", "cost").lower() not in PREFERENCES:
        return "invalid x-secagg-prefer header: expected quality, balanced or cost"
    if request.headers.get("x-secagg-can-score", "true").lower() not in BOOLEANS:
        return "invalid x-secagg-can-score header: expected true or false"
    return None


def _find_fallback_setting(attempt: Attempt) -> str | None:
    """Returns the setting that lists the fallbacks for an error, if that is not the general `fallbacks`."""
    code = str((attempt.find_error_event() or {}).get("code"))
    error = getattr(attempt.error, "original_exception", None) or attempt.error
    if isinstance(error, litellm.ContentPolicyViolationError) or code in ("content_policy_violation", "content_filter"):
        return "content_policy_fallbacks"
    if getattr(error, "status_code", None) == 400 and CONTENT_POLICY.search(str(error)):
        return "content_policy_fallbacks"
    if isinstance(error, litellm.ContextWindowExceededError) or code == "context_length_exceeded":
        return "context_window_fallbacks"
    return None


async def handle_request(hook: HookServices, app: ASGIApp, scope: Scope, receive: Receive, send: Send) -> None:
    """Handles one HTTP request to a route that generates text."""
    content = bytearray()
    has_more = True
    while has_more:
        if len(content) > MAX_BODY_BYTES:
            await app(scope, replay_body(bytes(content), receive, has_more), send)
            return
        message = await receive()
        if message["type"] != "http.request":
            return
        content += message.get("body", b"")
        has_more = message.get("more_body", False)
    departure = asyncio.ensure_future(receive())
    try:
        await Exchange(hook, app, scope, send, departure).run(bytes(content))
    finally:
        departure.cancel()


class Exchange:
    def __init__(
        self, hook: HookServices, app: ASGIApp, scope: Scope, send: Send, departure: asyncio.Future[Message]
    ) -> None:
        self._hook = hook
        self._model = hook.settings.model
        self._app = app
        self._scope = scope
        # LiteLLM stores a request's data in the state, so every attempt starts from a copy.
        self._state = dict(scope.get("state", {}))
        self._send = send
        self._departure = departure
        self._id = secrets.token_hex(16)

    async def run(self, content: bytes) -> None:
        body = decode_object(content) if encode_json(self._model) in content else {}
        key = await self._find_key(body) if body.get("model") == self._model else None
        if key is None:
            # LiteLLM authenticates the request and resolves its model. The attempt stops if that model is `best`.
            attempt, submission = self._prepare(None)
            attempt.reroute = lambda: bool(decode_object(content)) and submission.stop()
            await self._submit(submission, content)
            if not submission.is_stopped:
                return
            key, body = attempt.key, decode_object(content)
        await self._route(content, body, key)

    async def _find_key(self, body: Json) -> Any:
        """Returns None unless the key is valid and may call `best`. Other requests never reach the node."""
        if MODEL_IN_PATH.search(self._scope["path"]):
            return None
        key = await self._hook.authenticator.find_key(self._scope, body, lambda: asyncio.shield(self._departure))
        with never_fail("check access to the default model"):
            if key is None:
                return None
            aliases = (key.aliases, key.team_model_aliases, litellm.model_alias_map)
            default = resolve_alias(self._model)
            virtual = Candidate(default, self._model, get_models().find_deployments(default))
            if filter_permitted([virtual], key) and not any(self._model in (names or ()) for names in aliases):
                return key
        return None

    async def _route(self, content: bytes, body: Json, key: Any) -> None:
        request = Request(self._scope)
        invalid = _find_invalid_header(request)
        plan = None
        with never_fail("route a call, so it uses the default model or is rejected"):
            caller = Caller(request, body, key)
            inherited = await inherit_policies(caller, self._model)
            plan = None if invalid else await self._plan(caller)
        if plan:
            await self._follow(plan, caller, inherited)
            return
        # LiteLLM applies the policies of `best` to the unchanged request, and the callback those of the default model.
        attempt, submission = self._prepare(None)
        attempt.rejection = fastapi.HTTPException(400, invalid) if invalid else None
        await self._submit(submission, content)

    async def _plan(self, caller: Caller) -> Plan | None:
        default = resolve_alias(self._model)
        problem = "degraded_mode"
        with never_fail("check the candidates, so it uses the default model"):
            plan = await self._hook.planner.plan(caller)
            if plan:
                return plan
            problem = "no_candidates"
        plan = Plan(Choice(default, "default", problem=problem), [Candidate(default, default, [])], {})
        return None if default == self._model else plan

    async def _follow(self, plan: Plan, caller: Caller, inherited: Json) -> None:
        """Tries the candidates in order. If all of them fail, the caller receives the most informative error."""
        body = {**caller.body, **inherited}
        if plan.choice.scorer and litellm.cache is not None:
            # A cached answer would be the outcome of another request.
            body["cache"] = {**as_object(body.get("cache")), "no-cache": True}
        may_fall_back = not (body.get("disable_fallbacks") or as_object(caller.key.metadata).get("disable_fallbacks"))
        requester = compute_digest(caller.id, body.get("user"), caller.tags)
        denials = self._hook.denials
        # The node relies on the first attempt of a scored request.
        queue = list(plan.order) if plan.choice.scorer else denials.defer(requester, plan.order)
        tried: set[str] = set()
        failures = 0
        error_response: list[Message] = []
        while queue and failures < (MAX_PROVIDER_FAILURES if may_fall_back else 1):
            candidate = queue.pop(0)
            if candidate.name in tried:
                continue
            tried.add(candidate.name)
            reason = plan.choice.reason if candidate.name == plan.choice.model and len(tried) == 1 else "fallback"
            # Private state orders the fallbacks, and one may have the same alias as the model that the trial drew.
            choice = plan.choice._replace(model=candidate.name, reason=reason)
            if len(tried) > 1:
                choice = choice._replace(ranking_id="private", fallback_of=choice.ranking_id)
            attempt, submission = self._prepare(choice)
            attempt.inherited = inherited
            submission.allow_fallback(self._hook.settings, bool(body.get("stream")))
            content = encode_json({**body, "model": candidate.request_name})
            withheld = await self._submit(submission, content, candidate.request_name)
            if not withheld:
                if plan.grading:
                    self._hook.judge.add(plan.grading, attempt, self._scope)
                return
            if attempt.has_provider_error or attempt.find_stream_failure():
                # The first provider error is more informative than a rejection or a fallback's error.
                error_response = error_response if failures else withheld
                failures += 1
                setting = _find_fallback_setting(attempt)
                queue = [] if setting == "content_policy_fallbacks" else queue
                queue = plan.configured.get(setting or "", []) + queue
            elif attempt.is_model_unavailable:
                error_response = error_response or withheld
                if attempt.is_model_denied and caller.id:
                    denials.add(requester, candidate)
            else:
                # A guardrail or a limit rejected the request itself. Trying other models would evade that rejection.
                error_response = withheld
                break
            if self._departure.done():
                break
        for message in error_response:
            await self._send(message)

    def _prepare(self, choice: Choice | None) -> tuple[Attempt, Submission]:
        attempt = Attempt(self._scope["path"], choice, self._id)
        attempt.was_redacted = RequestRedaction(self._scope).was_redacted
        attempt.is_client_retry = is_client_retry(self._scope)
        return attempt, Submission(attempt, self._hook.reporter, self._send, self._departure)

    async def _submit(self, submission: Submission, content: bytes, model: str | None = None) -> list[Message]:
        scope = {**with_content_length(self._scope, content), "state": dict(self._state)}
        match = MODEL_IN_PATH.search(scope["path"])
        if match and model:
            scope["path"] = f"{scope['path'][: match.end(1)]}{model}{match[2]}"
        return await submission.run(self._app, scope, content)
