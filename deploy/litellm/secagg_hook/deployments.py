"""Reads the proxy's models and their capabilities."""

from __future__ import annotations

import functools
import re
import time
from typing import Any, NamedTuple

import litellm

from .diagnostics import never_fail, warn_once
from .internals import read_router
from .needs import PART_CAPABILITIES
from .price_list import find_listed_entry
from .values import Json, as_list, as_object

CHAT_MODES = ("chat", "completion", "responses")
CHAT_CAPABILITIES = ("supports_vision", "supports_function_calling", "supports_response_schema")
INFO_FIELDS = {"mode", "max_input_tokens", "max_output_tokens", "supports_audio_output", "supports_reasoning"}
INFO_FIELDS.update(CHAT_CAPABILITIES, PART_CAPABILITIES.values())


class Candidate(NamedTuple):
    # The model group, under which the node counts the model.
    name: str
    # The name that a caller would send. It differs for an alias and for a team's own model.
    request_name: str
    deployments: list[Json]


def match_wildcard(pattern: str, name: str) -> re.Match[str] | None:
    return re.fullmatch("(.*)".join(map(re.escape, pattern.split("*"))), name)


def _expand_wildcard(deployment: Json, name: str) -> Json | None:
    match = match_wildcard(deployment["model_name"], name)
    if match is None:
        return None
    model = deployment["litellm_params"]["model"]
    for part in match.groups():
        model = model.replace("*", part, 1)
    return {**deployment, "model_name": name, "litellm_params": {**deployment["litellm_params"], "model": model}}


class ProxyModels:
    """A snapshot of the router's configuration."""

    def __init__(self, deployments: Any, aliases: Any, settings: Any) -> None:
        self.settings = settings
        self.by_id: dict[str, Json] = {}
        self.groups: dict[str, list[Json]] = {}
        self.wildcards: list[Json] = []
        # The cache of `describe_prices`.
        self.prices: dict[tuple[Any, ...], Json | None] = {}
        for entry in map(dict, deployments):
            self.by_id[as_object(entry.get("model_info")).get("id", "")] = entry
            name = entry["model_name"]
            (self.wildcards if "*" in name else self.groups.setdefault(name, [])).append(entry)
        self._aliases = {name: str(as_object(to).get("model", to)) for name, to in (aliases or {}).items()}
        self._spellings = {name.lower(): name for name in [*self._aliases, *self.groups]}

    def correct_case(self, name: str) -> str:
        return name if name in self.groups or name in self._aliases else self._spellings.get(name.lower(), name)

    def resolve(self, name: str) -> str:
        """Returns the model group to which a configured name or alias refers."""
        name = self.correct_case(name)
        return self.correct_case(self._aliases.get(name, name))

    def find_deployments(self, group: str) -> list[Json]:
        if group in self.groups:
            return self.groups[group]
        # As in LiteLLM, the most specific pattern applies.
        patterns = [entry["model_name"] for entry in self.wildcards if match_wildcard(entry["model_name"], group)]
        pattern = max(patterns, key=len, default=None)
        matches = (_expand_wildcard(entry, group) for entry in self.wildcards if entry["model_name"] == pattern)
        return [entry for entry in matches if entry]

    def read_setting(self, name: str) -> Any:
        return getattr(self.settings, name, None)

    def list_fallbacks(self, setting: str, model: str) -> list[str]:
        entries = map(as_object, self.read_setting(setting) or [])
        return [name for entry in entries for name in as_list(entry.get(model)) if isinstance(name, str)]

    @functools.cached_property
    def chat_models(self) -> list[str]:
        return [name for name, deployments in self.groups.items() if any(map(_is_chat_model, deployments))]

    def find_wildcard_name(self, model: str) -> str | None:
        """Returns the name under which a wildcard serves a chat model of LiteLLM's price list."""
        info = litellm.model_cost.get(model, {})
        provider = info.get("litellm_provider")
        for name in (
            (f"{provider}/{model.removeprefix(f'{provider}/')}", model) if info.get("mode") in CHAT_MODES else ()
        ):
            targets = [entry["litellm_params"]["model"] for entry in self.find_deployments(name)]
            if targets and all(target.startswith(f"{provider}/") for target in targets):
                return name
        return None


@functools.lru_cache(maxsize=1)
def _take_snapshot(second: int) -> ProxyModels:
    return ProxyModels(*read_router())


def get_models() -> ProxyModels:
    """Returns a snapshot that is at most one second old. Raises MissingInternalError if the router has changed."""
    return _take_snapshot(int(time.monotonic()))


def resolve_alias(name: str) -> str:
    return get_models().resolve(name)


def find_deployment(deployment_id: Any) -> Json:
    with never_fail("find a deployment"):
        return get_models().by_id.get(deployment_id, {}) if deployment_id else {}
    return {}


def find_model_group(deployment_id: Any) -> str | None:
    """Returns the `model_name` of a deployment, unless the deployment is unknown or a wildcard."""
    name = find_deployment(deployment_id).get("model_name", "*")
    return None if "*" in name else str(name)


def describe_served_model(deployment_id: Any, group: Any) -> Json:
    """Names the model behind a group. It reads only the configuration, so a call's outcome cannot change the name."""
    deployment = find_deployment(deployment_id)
    if "*" in deployment.get("model_name", ""):
        deployment = _expand_wildcard(deployment, resolve_alias(str(group))) or {}
    parameters = as_object(deployment.get("litellm_params"))
    return {
        "base_model": parameters.get("base_model") or as_object(deployment.get("model_info")).get("base_model"),
        "deployment_model": parameters.get("model"),
        "custom_llm_provider": parameters.get("custom_llm_provider"),
    }


def read_model_info(deployment: Json) -> Json:
    """Merges LiteLLM's price list with the deployment's `model_info`, which takes precedence."""
    declared = as_object(deployment.get("model_info"))
    parameters = deployment["litellm_params"]
    model = parameters.get("base_model") or declared.get("base_model") or parameters["model"]
    # Unlike its price, a model's capabilities also apply if another provider hosts it.
    sources = [litellm.model_cost.get(model.split("/", 1)[-1], {}), find_listed_entry(deployment), declared]
    return {name: source[name] for source in sources for name in INFO_FIELDS if source.get(name) is not None}


def _is_chat_model(deployment: Json) -> bool:
    info = read_model_info(deployment)
    if "mode" in info:
        return info["mode"] in CHAT_MODES
    if any(name in info for name in CHAT_CAPABILITIES):
        return True
    warn_once(
        f"the model {deployment['model_name']} is not a candidate because its mode is unknown: "
        "set `mode: chat` in its model_info, or list it in ROUTER_NODE_CANDIDATES"
    )
    return False
