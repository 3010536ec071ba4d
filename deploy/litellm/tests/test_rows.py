import pytest

from secagg_hook.attempt import Attempt
from secagg_hook.rows import build_row, describe_error, restore_finish_reasons


def test_omits_the_message_of_an_authentication_error():
    assert describe_error("401", "AuthenticationError", "Incorrect API key: sk-secret")["error_message"] is None


def test_passes_on_the_message_of_other_errors():
    assert describe_error(400, "BadRequestError", "too long")["error_message"] == "too long"


def test_reports_the_number_of_choices():
    assert build_row({"model_parameters": {"n": 8}}, "call", None)["model_parameters"]["n"] == 8


def test_reports_the_status_of_an_interaction_without_its_steps():
    response = {"id": "v1", "object": "interaction", "status": "in_progress"}
    assert build_row({"response": {**response, "steps": ["secret"]}}, "call", None)["response"] == response


def test_reports_whether_litellm_logs_successful_interactions():
    earlier = {"call_type": "acreate_interaction"}
    rows = [build_row(payload, "call", None) for payload in (earlier, {**earlier, "request_model_access_groups": ()})]
    assert [row["secagg"]["logs_interactions"] for row in rows] == [False, True]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({}, "error"),
        ({"stream": None}, "error"),
        ({"model_id": "fallback"}, None),
        ({"model_parameters": {"n": 2}}, None),
        ({"response": {"choices": [{}, {}]}}, None),
    ],
)
def test_restores_a_finish_reason_only_for_its_own_answer(fields, expected):
    attempt = Attempt("/v1/chat/completions")
    attempt.native_finish_reasons["first"] = "error"
    row = build_row({"model_id": "first", "stream": True, "response": {"choices": [{}]}, **fields}, "call", None)
    restore_finish_reasons(row, attempt)
    assert row["response"]["choices"][0]["native_finish_reason"] == expected


def test_forwards_only_the_amounts_of_a_bill():
    usage = {"cost": {"note": "secret"}, "is_byok": True, "cost_details": {"upstream_inference_cost": 2, "a": "secret"}}
    forwarded = build_row({"metadata": {"usage_object": usage}}, "call", None)["metadata"]["usage_object"]
    assert forwarded == {"is_byok": True, "cost_details": {"upstream_inference_cost": 2}}
