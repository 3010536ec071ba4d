"""Lists the parts of LiteLLM that the hook uses although they are not documented, and checks that they exist."""

from __future__ import annotations

import functools
import importlib
import importlib.metadata
import re
import sys
from typing import Any, NamedTuple

from .diagnostics import MissingInternalError, report_bug

PROXY_MODULE = "litellm.proxy.proxy_server"
POLICY_ENGINE_VERSION = (1, 81)


class Internal(NamedTuple):
    module: str
    attribute: str
    # Completes the message "secagg_router cannot ..." if the name is missing.
    purpose: str


INTERNALS = {
    "app": Internal(PROXY_MODULE, "app", "route calls, so they use the default model"),
    "router": Internal(PROXY_MODULE, "llm_router", "read the proxy's models, so it rejects routed calls"),
    "authenticate": Internal(PROXY_MODULE, "user_api_key_auth", "look up keys early, which slows routed calls down"),
    "owners": Internal(PROXY_MODULE, "user_api_key_cache.get_cache", "read the model lists of teams and users"),
    "shut_down": Internal(PROXY_MODULE, "proxy_shutdown_event", "deliver its last reports at shutdown"),
    "fail_call": Internal(
        PROXY_MODULE, "proxy_logging_obj.post_call_failure_hook", "free a key's request slot after a timeout"
    ),
    "check_call": Internal(
        PROXY_MODULE, "proxy_logging_obj.pre_call_hook", "apply a key's redaction to guardrails and pass-through routes"
    ),
    "find_hook": Internal(PROXY_MODULE, "proxy_logging_obj.get_proxy_hook", "decrypt previous_response_id"),
    "decode_response_id": Internal(
        "litellm.responses.utils",
        "ResponsesAPIRequestUtils._decode_responses_api_response_id",
        "find the model of previous_response_id",
    ),
    "policies": Internal(
        "litellm.proxy.policy_engine.policy_registry",
        "get_policy_registry",
        "read policies, so it rejects routed calls if the proxy has guardrails",
    ),
    "resolve_policies": Internal(
        "litellm.proxy.litellm_pre_call_utils",
        "move_guardrails_to_metadata",
        "apply policies, so it rejects routed calls if the proxy has any",
    ),
    "finish_stream": Internal("litellm", "CustomStreamWrapper.finish_reason_handler", "detect cut chat streams"),
    "finish_reasons": Internal(
        "litellm.litellm_core_utils.core_helpers", "_FINISH_REASON_MAP", "read the providers' own finish reasons"
    ),
    "read_stream": Internal("litellm", "CustomStreamWrapper.__anext__", "read the finish reasons of streams"),
    "build_choice": Internal("litellm.types.utils", "StreamingChoices.__init__", "read OpenRouter's finish reasons"),
    "build_usage": Internal("litellm.types.utils", "Usage.__init__", "read OpenRouter's whole bill for a stream"),
    "build_payload": Internal(
        "litellm.litellm_core_utils.litellm_logging",
        "get_standard_logging_object_payload",
        "mark routed calls for other loggers, whose reports may then enter a round",
    ),
    "translate_response": Internal(
        "litellm.completion_extras.litellm_responses_transformation.transformation",
        "LiteLLMResponsesTransformationHandler.transform_response",
        "detect refusals that LiteLLM translates from the Responses API",
    ),
    "prepare_call": Internal("litellm.utils", "async_pre_call_deployment_hook", "record prompts for the judge"),
    "should_redact": Internal(
        "litellm.litellm_core_utils.redact_messages",
        "should_redact_message_logging",
        "check all redaction settings, so it relies on the documented ones and the judge grades nothing",
    ),
}
JUDGE_INTERNALS = ("prepare_call", "should_redact")


@functools.cache
def has_policy_engine() -> bool:
    """An unknown version is assumed to have policies."""
    try:
        version = importlib.metadata.version("litellm")
    except importlib.metadata.PackageNotFoundError:
        return True
    return tuple(map(int, re.findall(r"\d+", version)[:2])) >= POLICY_ENGINE_VERSION


def _locate(key: str) -> tuple[Any, str]:
    module, attribute, _ = INTERNALS[key]
    *path, name = attribute.split(".")
    try:
        owner = functools.reduce(getattr, path, sys.modules.get(module) or importlib.import_module(module))
        # LiteLLM is removing the leading underscore from many names.
        name = name.lstrip("_") if hasattr(owner, name.lstrip("_")) else name
        getattr(owner, name)
    except (ImportError, AttributeError):
        raise MissingInternalError(f"LiteLLM has no {module}.{attribute}", INTERNALS[key].purpose) from None
    return owner, name


def find_internal(key: str) -> Any:
    """Raises MissingInternalError if this version of LiteLLM lacks the name."""
    return getattr(*_locate(key))


def replace_internal(key: str, value: Any) -> None:
    owner, name = _locate(key)
    setattr(owner, name, value)


def check_internals(has_judge: bool) -> None:
    """Logs one line for each missing name."""
    for key in INTERNALS:
        if (key == "prepare_call" and not has_judge) or (key == "policies" and not has_policy_engine()):
            continue
        try:
            _locate(key)
        except MissingInternalError as error:
            report_bug(error.purpose, error)


def read_router() -> tuple[Any, Any, Any]:
    """Returns the router's deployments, its aliases, and an object that has its settings as attributes."""
    router = find_internal("router")
    if router is None:
        return [], {}, None
    try:
        # LiteLLM 1.110 introduced these documented methods, and deprecated the attributes.
        if hasattr(router, "registry"):
            return router.registry().all(), router.registry().aliases(), router.settings()
        return router.model_list, router.model_group_alias, router
    except AttributeError as error:
        raise MissingInternalError(f"LiteLLM's router has changed: {error}", INTERNALS["router"].purpose) from None


def read_cached_owner(team_id: str | None, user_id: str | None) -> dict[str, Any]:
    """Returns the fields of a key's team or else its user, which LiteLLM's authentication has just cached."""
    if not (team_id or user_id):
        return {}
    read = find_internal("owners")
    # Recent versions of LiteLLM address the cache with objects instead of strings.
    keys = getattr(sys.modules[read.__module__], "AuthObject", None)
    if keys:
        key = keys.team(team_id) if team_id else keys.user(user_id)
    else:
        key = f"team_id:{team_id}" if team_id else user_id
    return dict(read(key, local_only=True) or {})


def decode_deployment_id(response_id: str) -> Any:
    """Returns the deployment that LiteLLM has encoded, and possibly encrypted, in a response id."""
    security = find_internal("find_hook")("responses_id_security")
    plain_id = security._decrypt_response_id(response_id)[0] if security else response_id
    return find_internal("decode_response_id")(plain_id).get("model_id")
