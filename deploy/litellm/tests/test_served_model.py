import pytest

from secagg_hook import deployments
from secagg_hook.rows import build_row


@pytest.mark.parametrize(
    ("name", "model", "base_model", "served"),
    [
        ("my-gpt-4o", "openai/gpt-4o-mini", None, "openai/gpt-4o-mini"),
        ("my-gpt-4o", "azure/prod", "azure/gpt-4o", "azure/prod"),
        ("my-*", "openai/*", None, "openai/gpt-4o"),
    ],
)
def test_names_the_configured_model_of_a_failed_call(monkeypatch, name, model, base_model, served):
    info = {"id": "1", "base_model": base_model}
    deployment = {"model_name": name, "litellm_params": {"model": model}, "model_info": info}
    monkeypatch.setattr(deployments, "get_models", lambda: deployments.ProxyModels([deployment], {}, None))
    row = build_row({"status": "failure", "model": "my-gpt-4o", "model_group": "my-gpt-4o", "model_id": "1"}, "c", None)
    assert (row["model_group"], row["deployment_model"], row["base_model"]) == ("my-gpt-4o", served, base_model)
