"""Removes candidates that the caller may not use or that cannot answer the request.

The result depends only on the configuration, the caller's permissions and the request, as the node's trial requires.
It need not be exact, because LiteLLM checks every attempt itself, including budgets and rate limits.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import litellm

from .caller import Caller
from .deployments import Candidate, find_model_group, get_models, match_wildcard, read_model_info
from .diagnostics import never_fail
from .internals import decode_deployment_id, read_cached_owner
from .needs import Needs
from .price_list import split_provider
from .values import Json, as_list, as_object


def _has_matching_tags(deployment: Json, tags: list[str]) -> bool:
    parameters = deployment["litellm_params"]
    required = {tag for tag in tags if tag[:1] not in "!&"}
    offered = set(as_list(parameters.get("tags")))
    return not required or bool(parameters.get("tag_regex") or offered & {*required, "default"})


def build_candidate(name: str, caller: Caller) -> Candidate | None:
    """Applies the team, region and tag restrictions of a model's deployments."""
    models, key = get_models(), caller.key
    group = models.resolve(name)
    deployments = [
        entry
        for entry in models.find_deployments(group)
        if as_object(entry.get("model_info")).get("team_id") in (None, key.team_id)
    ]
    if key.allowed_model_region and models.read_setting("enable_pre_call_checks"):
        deployments = [d for d in deployments if d["litellm_params"].get("region_name") == key.allowed_model_region]
    if models.read_setting("enable_tag_filtering"):
        deployments = [entry for entry in deployments if _has_matching_tags(entry, caller.tags)]
    if not deployments:
        return None
    public_name = as_object(deployments[0].get("model_info")).get("team_public_model_name")
    return Candidate(group, public_name or models.correct_case(name), deployments)


def read_model_lists(key: Any, is_strict: bool = False) -> list[list[str]]:
    """Returns the lists of models that restrict a key: its own, and that of its team or user.

    Access groups in the database can grant further models. Unless `is_strict` is set, they are assumed to grant all.
    """
    owner = read_cached_owner(key.team_id, key.user_id)
    lists = [owner.get("models") or key.team_models] if is_strict or not owner.get("access_group_ids") else []
    is_extended = not is_strict and getattr(key, "access_group_ids", None)
    if not (key.config or "all-team-models" in key.models or is_extended):
        lists.append(key.models)
    return [models for models in lists if models and "all-proxy-models" not in models]


def is_listed(candidate: Candidate, lists: list[list[str]]) -> bool:
    names = {candidate.name, candidate.request_name}
    groups = {
        g for entry in candidate.deployments for g in as_list(as_object(entry.get("model_info")).get("access_groups"))
    }
    targets = [*names, *(entry["litellm_params"]["model"] for entry in candidate.deployments)]

    def allows(entry: str) -> bool:
        return entry in names | groups or ("*" in entry and any(match_wildcard(entry, name) for name in targets))

    return all(any(map(allows, models)) for models in lists)


def filter_permitted(candidates: list[Candidate], key: Any) -> list[Candidate]:
    lists = []
    with never_fail("read a key's models"):
        lists = read_model_lists(key)
    return [candidate for candidate in candidates if is_listed(candidate, lists)] if lists else candidates


@functools.lru_cache(maxsize=1024)
def _list_supported_parameters(model: str, provider: str | None) -> frozenset[str] | None:
    provider, model = split_provider(model, provider)
    provider = provider or litellm.model_cost.get(model, {}).get("litellm_provider")
    with suppress(Exception):
        return frozenset(litellm.get_supported_openai_params(model, provider)) if provider else None
    return None


def _accepts_parameters(deployment: Json, needs: Needs) -> bool:
    """Predicts whether LiteLLM would reject a parameter of a chat request as unsupported."""
    parameters = deployment["litellm_params"]
    if not needs.parameters or litellm.drop_params or parameters.get("drop_params"):
        return True
    supported = _list_supported_parameters(parameters["model"], parameters.get("custom_llm_provider"))
    exempt = as_list(parameters.get("allowed_openai_params")) + as_list(parameters.get("additional_drop_params"))
    return supported is None or all(name in supported or name in exempt for name in needs.parameters)


def _filter_capable(candidates: list[Candidate], needs: Needs) -> list[Candidate]:
    """Prefers models that declare every required capability, then those not declared to lack any.

    If no model qualifies, all remain: the declarations may be wrong, and the provider gives the caller a clear error.
    """
    candidates = [c for c in candidates if all(_accepts_parameters(d, needs) for d in c.deployments)] or candidates
    infos = {candidate.name: [read_model_info(entry) for entry in candidate.deployments] for candidate in candidates}
    # LiteLLM may pick any deployment of a model, unless its own pre-call checks filter them.
    is_prefiltered = get_models().read_setting("enable_pre_call_checks") and not needs.capabilities
    combine: Callable[[Any], bool] = any if is_prefiltered else all

    def select(assumed: bool) -> list[Candidate]:
        def is_capable(info: Json) -> bool:
            return all(info.get(name, assumed) for name in needs.capabilities) and needs.fit_in(info)

        return [candidate for candidate in candidates if combine(map(is_capable, infos[candidate.name]))]

    return select(assumed=False) or select(assumed=True) or candidates


def list_eligible(names: list[str], caller: Caller) -> list[Candidate]:
    found: dict[str, Candidate] = {}
    for name in dict.fromkeys(names):
        candidate = build_candidate(name, caller)
        if candidate:
            found.setdefault(candidate.name, candidate)
    permitted = filter_permitted(list(found.values()), caller.key)
    owner, response_id = None, caller.body.get("previous_response_id")
    if isinstance(response_id, str):
        with never_fail("decode previous_response_id"):
            owner = find_model_group(decode_deployment_id(response_id))
    # No other model can continue a stored response.
    return [c for c in permitted if c.name == owner] or _filter_capable(permitted, caller.needs)
