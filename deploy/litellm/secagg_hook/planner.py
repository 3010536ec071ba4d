"""Selects the candidates for a call to `best`, and has the node rank them."""

from __future__ import annotations

from typing import NamedTuple

from .attempt import FALLBACK_SETTINGS, Choice
from .caller import Caller
from .conversation import identify_conversation
from .deployments import Candidate, get_models
from .diagnostics import report_problem
from .eligibility import list_eligible
from .judge import Judge
from .judge_call import Grading
from .messages import excerpt_user_messages
from .prices import describe_prices
from .ranker import Ranker
from .redaction import requests_redaction
from .settings import BOOLEANS, Settings
from .values import MAX_CANDIDATES, MAX_TOKENS, Json


class Plan(NamedTuple):
    choice: Choice
    # The candidates in the order in which to try them.
    order: list[Candidate]
    # The eligible models that the operator configured for `best`, by the name of LiteLLM's fallback setting.
    configured: dict[str, list[Candidate]]
    # Set if the judge has to grade the answer.
    grading: Grading | None = None


def _describe_cost(candidates: list[Candidate], caller: Caller, settings: Settings) -> Json:
    """Returns the fields of a ranking request with which the node weighs quality against cost."""
    fields: Json = {
        "prices": describe_prices(candidates),
        "input_tokens": min(caller.needs.input_tokens, MAX_TOKENS),
    }
    if caller.needs.billing_class:
        fields["billing_class"] = caller.needs.billing_class
    if caller.needs.output_tokens > 0:
        fields["max_output_tokens"] = min(int(caller.needs.output_tokens), MAX_TOKENS)
    if settings.success_usd:
        fields["worth"] = {"success_usd": settings.success_usd, "second_usd": settings.second_usd}
    else:
        # The header grants nothing, because the caller could also name any of the candidates.
        fields["prefer"] = caller.headers.get("x-secagg-prefer", settings.prefer).lower()
    return fields


def _is_scored_by_application(caller: Caller, settings: Settings) -> bool:
    offered = BOOLEANS.get(caller.headers.get("x-secagg-can-score", "").lower(), settings.can_score)
    return offered and settings.may_replace_judge


class Planner:
    def __init__(self, settings: Settings, ranker: Ranker, judge: Judge) -> None:
        self._settings = settings
        self._ranker = ranker
        self._judge = judge

    def _list_models(self, default: str) -> list[str]:
        """Returns the configured candidates, and reports a configuration that leaves nothing to choose."""
        settings, models = self._settings, get_models()
        names = settings.candidates or [default, *models.chat_models]
        names = [name for name in dict.fromkeys(names) if name != settings.model]
        unknown = [name for name in names if not models.find_deployments(models.resolve(name))]
        if unknown:
            report_problem(
                "invalid_setting",
                f"the proxy has no model named {', '.join(unknown)}",
                "correct ROUTER_NODE_CANDIDATES or model_group_alias",
            )
        if settings.candidates or len(names) > 1 or not models.wildcards:
            return names
        # A wildcard covers hundreds of models, of which the fleet's catalogue names the relevant ones.
        catalogue = self._ranker.get_catalogue()
        names = list(dict.fromkeys([*names, *filter(None, map(models.find_wildcard_name, catalogue or []))]))
        if len(names) < 2 and catalogue is not None:
            report_problem(
                "no_candidates",
                f"{settings.model} has no models to choose from, because the proxy lists them only as wildcards",
                "name the models in ROUTER_NODE_CANDIDATES",
            )
        return names

    async def plan(self, caller: Caller) -> Plan | None:
        """Returns None if no candidate is eligible. The default model then produces LiteLLM's error message."""
        settings, models = self._settings, get_models()
        default = models.resolve(settings.model)
        listed = self._list_models(default)
        fallbacks = {setting: models.list_fallbacks(setting, settings.model) for setting in FALLBACK_SETTINGS}
        extra = [name for names in [[default], *fallbacks.values()] for name in names if name != settings.model]
        eligible = {candidate.name: candidate for candidate in list_eligible(listed + extra, caller)}

        def select(names: list[str]) -> list[Candidate]:
            return [eligible[name] for name in dict.fromkeys(map(models.resolve, names)) if name in eligible]

        candidates = (select(listed) or list(eligible.values()))[:MAX_CANDIDATES]
        if not candidates:
            return None
        request = self._build_request(candidates, default, caller)
        can_score = _is_scored_by_application(caller, settings)
        grading = None if can_score else await self._judge.prepare(caller)
        if can_score or grading:
            request["can_score"] = True
        if grading:
            request["score_cost_usd"] = grading.expected_usd
        first = default if default in eligible else candidates[0].name
        answer = await self._ranker.rank(request, first)
        ranking: list[Json] = []
        if isinstance(answer, str):
            choice = Choice(first, "default", conversation=request["conversation"], problem=answer)
        else:
            scorer = "application" if can_score else "judge" if grading else None
            choice = Choice(
                model=answer["best"],
                reason=self._ranker.find_reason(answer),
                task=answer.get("task"),
                is_task_found=answer.get("task_origin") == "found",
                conversation=request["conversation"],
                scorer=scorer if answer.get("score_requested") else None,
                ranking_id=answer.get("ranking_id") or "private",
            )
            ranking = answer.get("ranking") or []
        unhealthy = {entry["model"] for entry in ranking if entry.get("health", "healthy") != "healthy"}
        preferred = [name for name in fallbacks["fallbacks"] if models.resolve(name) not in unhealthy]
        order = select([choice.model, *preferred, *(entry["model"] for entry in ranking), *request["candidates"]])
        configured = {setting: select(names) for setting, names in fallbacks.items()}
        return Plan(choice, order, configured, grading if choice.scorer else None)

    def _build_request(self, candidates: list[Candidate], default: str, caller: Caller) -> Json:
        names = [candidate.name for candidate in candidates]
        task = caller.find_named_task()
        # The spending ceiling is a multiple of the default model's cost, even if that model cannot serve this call.
        deployments = [] if default in names else get_models().find_deployments(default)
        priced = [*candidates, Candidate(default, default, deployments)] if deployments else candidates
        needs_text = not task and not requests_redaction(caller.body, caller.headers, caller.key)
        optional = {
            "task": task,
            "exploration": self._settings.exploration,
            "caller": caller.id,
            "default_model": default if default in names or deployments else None,
        }
        return {
            "candidates": names,
            "conversation": identify_conversation(caller.body, caller.headers),
            **({"messages": excerpt_user_messages(caller.body)} if needs_text else {}),
            **{name: value for name, value in optional.items() if value},
            **_describe_cost(priced[-MAX_CANDIDATES:], caller, self._settings),
        }
