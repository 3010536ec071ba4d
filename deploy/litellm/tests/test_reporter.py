from types import SimpleNamespace

import pytest

from secagg_hook.attempt import Attempt
from secagg_hook.reporter import Reporter
from secagg_hook.settings import Settings

BILL = {"cost": 0.25, "is_byok": True, "cost_details": {"upstream_inference_cost": 5}}
CALLER_USAGE = {"cost": 7, "is_byok": True, "cost_details": {"upstream_inference_cost": 9}}
PAYLOAD = {"status": "success", "response_cost": 0.25, "prompt_tokens": 9, "completion_tokens": 2}


def report_usage(logged_usage, response, **event):
    """Returns the usage in the row of a log event."""
    rows, reporter = [], Reporter(Settings(), None)
    reporter.sender = SimpleNamespace(add=lambda row, is_urgent: rows.append(row))
    payload = {**PAYLOAD, "response": response, "metadata": {"usage_object": logged_usage}}
    reporter.add_event({"standard_logging_object": payload, **event})
    return rows[0]["metadata"]["usage_object"]


@pytest.mark.parametrize("field", ["metadata", "litellm_metadata"])
class TestWhenTheCallerStatesUsage:
    @pytest.fixture
    def event(self, field):
        return {"litellm_params": {field: {"usage_object": CALLER_USAGE}}}

    @pytest.mark.parametrize("usage", [{}, BILL])
    def test_reports_the_bill_in_the_response(self, event, usage):
        assert report_usage(CALLER_USAGE, {"usage": usage}, **event) == usage

    def test_reports_the_recorded_bill_of_a_redacted_response(self, event):
        attempt = Attempt("/v1/chat/completions")
        attempt.is_finished, attempt.own_key_usage = True, {(9, 2): BILL}
        assert report_usage(CALLER_USAGE, {"text": "redacted"}, secagg_attempt=attempt, **event) == BILL

    def test_retains_the_logged_bill_if_litellm_ignores_the_caller(self, event):
        assert report_usage(BILL, None, **event) == BILL
