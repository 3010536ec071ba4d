"""Applies the guardrails of `best` and of the default model. A call is rejected if they cannot be determined."""

from __future__ import annotations

from typing import Any

import fastapi
import litellm
from litellm.integrations.custom_guardrail import CustomGuardrail

from .caller import Caller
from .deployments import Candidate, get_models
from .diagnostics import MissingInternalError, report_bug
from .eligibility import is_listed, read_model_lists
from .internals import find_internal, has_policy_engine
from .values import Json, as_list


def read_policies() -> Json:
    """Returns the proxy's policies by name. Raises MissingInternalError if it may have policies that are unreadable."""
    if not has_policy_engine():
        return {}
    try:
        return dict(find_internal("policies")().get_all_policies())
    except MissingInternalError:
        # A policy can only add guardrails.
        if any(isinstance(callback, CustomGuardrail) for callback in litellm.callbacks):
            raise
        return {}


async def _resolve_policies(model: str, tags: list[str], key: Any) -> tuple[list[Any], Json]:
    """Returns the guardrails for a call to `model`, and the applicable policies that have a pipeline."""
    policies = read_policies()
    metadata: Json = {"tags": list(tags)}
    if policies:
        await find_internal("resolve_policies")({"model": model, "metadata": metadata}, "metadata", key)
    # LiteLLM lists a policy with a pipeline in both fields, so it is found even if one of them is renamed.
    names = [*metadata.get("applied_policies", []), *(name for name, _ in metadata.get("_guardrail_pipelines", []))]
    # A key or team can name a policy that has been deleted.
    pipelines = {name: policies[name] for name in names if name in policies and policies[name].pipeline}
    return metadata.get("guardrails", []), pipelines


def _list_steps(policy: Any) -> list[str]:
    return [step.guardrail for step in policy.pipeline.steps]


def _reject(error: Exception) -> fastapi.HTTPException:
    report_bug("apply a model's protections, so it rejects the call", error)
    return fastapi.HTTPException(503, "secagg_router cannot apply this model's protections: name a model instead")


async def add_guardrails(data: Json, key: Any, models: list[str], inherited: list[Any]) -> None:
    """Adds guardrails to a call whose pipelines have run. A pipeline erases LiteLLM's list of the other guardrails."""
    try:
        if not read_policies():
            return
        metadata = data.get("litellm_metadata") or data["metadata"]
        guardrails = list(inherited)
        for model in models:
            names, pipelines = await _resolve_policies(model, as_list(metadata.get("tags")), key)
            guardrails += names
            if model != data["model"]:
                guardrails += [name for policy in pipelines.values() for name in _list_steps(policy)]
        if guardrails:
            metadata["guardrails"] = as_list(metadata.get("guardrails")) + guardrails
    except Exception as error:
        raise _reject(error) from None


async def protect_default_model(data: Json, key: Any) -> None:
    """Applies the default model's rules to a call that reaches it as an alias, for which LiteLLM ignores them."""
    name = data["model"]
    try:
        model = get_models().resolve(name)
        if model == name:
            return
        candidate = Candidate(model, model, get_models().find_deployments(model))
        # The hook cannot see how much of a model's budget remains.
        has_budget = any(model in (name, name.partition("/")[2]) for name in key.model_max_budget or ())
        is_permitted = is_listed(candidate, read_model_lists(key, is_strict=True)) and not has_budget
    except Exception as error:
        raise _reject(error) from None
    if not is_permitted:
        raise fastapi.HTTPException(403, f"this key cannot use {name} for this request: name a model instead")
    await add_guardrails(data, key, [name, model], [])
    # The alias leads to this model anyway. Under its own name, the call counts against the model's rate limits.
    data["model"] = model


async def inherit_policies(caller: Caller, model: str) -> Json:
    """Returns the request fields that apply the policies attached to `best`, and to the caller's alias for it."""
    if not read_policies():
        return {}
    inherited: dict[str, list[str]] = {"guardrails": [], "policies": []}
    requested = caller.body.get("model")
    for name in dict.fromkeys([model, requested if isinstance(requested, str) else model]):
        guardrails, pipelines = await _resolve_policies(name, caller.tags, caller.key)
        inherited["guardrails"] += guardrails
        inherited["policies"] += pipelines
        # LiteLLM skips a pipeline if the selected model does not meet the policy's condition.
        inherited["guardrails"] += [step for p in pipelines.values() if p.condition for step in _list_steps(p)]
    return {field: as_list(caller.body.get(field)) + names for field, names in inherited.items() if names}
