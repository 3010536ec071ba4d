"""The callback that LiteLLM loads."""

from __future__ import annotations

import asyncio
import atexit
import sys
from typing import Any

from litellm.integrations.custom_logger import CustomLogger
from starlette.types import ASGIApp, Receive, Scope, Send

from .attachment import attach_to_proxy
from .attempt import Choice, current_attempt, find_attempt
from .authentication import Authenticator
from .denials import Denials
from .diagnostics import never_fail, report_problem, warn_once
from .exchange import handle_request
from .finish_reasons import parsed_attempt
from .internals import PROXY_MODULE
from .judge import Judge
from .judge_call import JUDGE_MARK
from .planner import Planner
from .policies import add_guardrails, protect_default_model
from .problems import problems
from .ranker import Ranker
from .reporter import Reporter
from .settings import Settings
from .values import Json, as_object


class SecaggRouter(CustomLogger):  # type: ignore[misc]
    def __init__(self, settings: Settings | None = None) -> None:
        super().__init__()
        self.settings = problems.settings = settings or Settings()
        self.authenticator = Authenticator()
        self.denials = Denials()
        self.ranker = Ranker(self.settings)
        self.reporter = Reporter(self.settings)
        self.judge = Judge(self.settings)
        self.planner = Planner(self.settings, self.ranker, self.judge)
        atexit.register(self.reporter.sender.flush)
        atexit.register(self.judge.sender.flush)
        for detail in self.settings.ignored:
            report_problem("invalid_setting", detail, "correct the proxy's environment", is_permanent=True)
        if PROXY_MODULE in sys.modules:
            attach_to_proxy(has_judge=bool(self.settings.judge))

    async def handle_secagg_request(self, app: ASGIApp, scope: Scope, receive: Receive, send: Send) -> None:
        if getattr(current_attempt.get(), "is_judge_call", False):
            await app(scope, receive, send)
        else:
            await handle_request(self, app, scope, receive, send)

    async def flush(self) -> None:
        await asyncio.gather(self.reporter.flush(), self.judge.flush())
        await self.ranker.close()

    async def async_pre_call_hook(self, user_api_key_dict: Any, cache: Any, data: Json, call_type: str) -> None:
        """Links the call to its attempt. Selecting a model here would bypass LiteLLM's authorisation."""
        attempt = current_attempt.get()
        is_best = data.get("model") == self.settings.model
        # Tools and guardrails may make further calls within the same request.
        attempt = attempt if attempt is not None and not attempt.data else None
        if attempt is not None:
            attempt.key = user_api_key_dict
            if is_best and attempt.reroute():
                # The cancellation of this task takes effect here.
                await asyncio.Event().wait()
            attempt.data = data
            # Only the router may state which model it has called.
            for name in ("model_group", "model_info"):
                attempt.metadata.pop(name, None)
            if attempt.is_judge_call:
                # Other loggers pass this field to the node, which trusts it because LiteLLM fills it from the key.
                field = "user_api_key_auth_metadata"
                attempt.metadata[field] = {**as_object(attempt.metadata.get(field)), **JUDGE_MARK}
            # Earlier versions of LiteLLM create the logging object after this callback.
            details = getattr(data.get("litellm_logging_obj"), "model_call_details", None)
            if details is not None:
                details["secagg_attempt"], attempt.is_linked = attempt, True
            if attempt.rejection:
                raise attempt.rejection
            if attempt.inherited:
                # A pipeline of `best` must not displace the guardrails of the selected model, or the other way round.
                models = [data["model"]] if "policies" in attempt.inherited else []
                await add_guardrails(data, user_api_key_dict, models, attempt.inherited.get("guardrails", []))
        if is_best:
            await protect_default_model(data, user_api_key_dict)
            warn_once(f"some {call_type} calls for {self.settings.model} are not routed, and use the default model")
            if attempt is not None:
                attempt.choice = Choice(data["model"], "default", problem="degraded_mode")

    async def async_pre_call_deployment_hook(self, kwargs: Json, call_type: Any) -> None:
        """Follows the router's fallbacks. LiteLLM runs this callback before each call to a deployment."""
        with never_fail("record a call's deployment"):
            attempt = find_attempt(getattr(kwargs.get("litellm_logging_obj"), "model_call_details", {}))
            # Without the link, the calls of tools and guardrails would look like fallbacks.
            attempt = attempt if attempt and attempt.is_linked else None
            parsed_attempt.set(attempt)
            if attempt:
                attempt.record_deployment(kwargs)

    async def async_post_call_failure_deployment_hook(
        self, request_data: Json, exception: Exception, call_type: Any, fallback_depth: int | None = None
    ) -> None:
        """Reports a fallback's error, because LiteLLM logs only the first error. LiteLLM 1.82 lacks this callback."""
        with never_fail("report a fallback's error"):
            attempt = find_attempt(getattr(request_data.get("litellm_logging_obj"), "model_call_details", {}))
            if fallback_depth and attempt and attempt.is_linked:
                self.reporter.add_fallback_error(attempt, exception)

    async def async_post_call_failure_hook(
        self, request_data: Json, original_exception: Exception, *args: Any, **kwargs: Any
    ) -> None:
        attempt = current_attempt.get()
        if attempt is not None and not isinstance(attempt.error, asyncio.TimeoutError):
            attempt.error = original_exception
            # LiteLLM adds this field after authentication.
            attempt.was_authorised = "proxy_server_request" in request_data

    def redact_standard_logging_payload_from_model_call_details(self, model_call_details: Json) -> Json:
        """Keeps the fields that the operator excludes from logs, because outcomes need them. See Reporter."""
        return model_call_details

    async def async_log_success_event(self, kwargs: Json, response_obj: Any, start_time: Any, end_time: Any) -> None:
        with never_fail("report a call"):
            self.reporter.add_event(kwargs)

    async_log_failure_event = async_log_success_event


secagg_router = SecaggRouter()
