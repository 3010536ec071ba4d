import litellm
import pytest

from secagg_hook.deployments import Candidate, read_model_info
from secagg_hook.needs import Needs
from secagg_hook.price_list import ONLINE_PROVIDERS
from secagg_hook.prices import _describe_price

RATES = ("input_usd_per_token", "output_usd_per_token", "cache_read_usd_per_token", "cache_write_usd_per_token")


def deploy(model, **parameters):
    return {"model_name": "m", "litellm_params": {"model": model, **parameters}}


def describe_price(model, **parameters):
    return _describe_price(Candidate("m", "m", [deploy(model, **parameters)]))


@pytest.mark.parametrize(
    ("model", "parameters", "billed_as"),
    [
        ("gpt-4o", {}, None),
        ("openai/gpt-4o-mini", {}, None),
        ("bedrock/converse/us.anthropic.claude-sonnet-4-5-20250929-v1:0", {}, None),
        ("vertex_ai/gemini-2.5-pro", {}, None),
        ("dashscope/qwen-flash", {}, None),
        ("openai/gpt-oss-120b", {"custom_llm_provider": "groq"}, "groq/openai/gpt-oss-120b"),
        ("azure/gpt-4", {"base_model": "azure/gpt-4o-mini"}, "azure/gpt-4o-mini"),
        ("azure/gpt-4", {"base_model": "gpt-4o-mini"}, "azure/gpt-4o-mini"),
        ("hosted_vllm/alias", {"base_model": "openai/gpt-4o"}, "openai/gpt-4o"),
    ],
)
def test_price_predicts_what_litellm_bills(model, parameters, billed_as):
    price = describe_price(model, **parameters)
    billed = litellm.cost_per_token(model=billed_as or model, prompt_tokens=1000, completion_tokens=1000)
    assert [1000 * price[rate] for rate in RATES[:2]] == pytest.approx(list(billed))
    assert read_model_info(deploy(model, **parameters))["mode"] == "chat"


def test_price_of_another_provider_does_not_apply():
    assert describe_price("hosted_vllm/gpt-4o") is None


@pytest.mark.parametrize("provider", ONLINE_PROVIDERS)
def test_lookup_that_needs_the_network_is_skipped(provider, monkeypatch):
    calls = []
    monkeypatch.setattr(litellm, "get_model_info", lambda *args: calls.append(args))
    assert (describe_price(f"{provider}/unknown"), calls) == (None, [])


def test_price_has_the_cache_rates_and_tiers_of_the_list():
    assert describe_price("vertex_ai/claude-sonnet-4-5") == {
        **dict(zip(RATES, (3e-6, 15e-6, 3e-7, 3.75e-6))),
        "tiers": [{**dict(zip(RATES, (6e-6, 22.5e-6, 6e-7, 7.5e-6))), "above_input_tokens": 200_000}],
    }


def test_price_ranges_become_tiers():
    [tier] = describe_price("dashscope/qwen-flash")["tiers"]
    assert (tier["above_input_tokens"], tier["input_usd_per_token"]) == (256_000, 2.5e-7)


def test_declared_price_ignores_the_details_of_the_list():
    price = describe_price("anthropic/claude-sonnet-4-5", input_cost_per_token=0, output_cost_per_token="1e-6")
    assert price == {"input_usd_per_token": 0, "output_usd_per_token": 1e-6}


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ({"service_tier": "auto", "reasoning_effort": "none", "thinking": {"type": "disabled"}}, ""),
        ({"input": [{"content": [{"type": "input_image"}]}], "service_tier": "flex"}, "images,tier=flex"),
        ({"messages": [{"content": [{"type": "file"}]}], "modalities": ["audio"]}, "audio,files"),
        ({"web_search_options": {}, "reasoning_effort": "low"}, "reasoning,search"),
        ({"tools": [{"type": "web_search_20250305"}], "thinking": {"type": "enabled"}}, "reasoning,search"),
    ],
)
def test_billing_class_lists_what_changes_a_bill(body, expected):
    assert Needs(body).billing_class == expected
