import json
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from litellm import ModelResponse

from secagg_hook.attempt import Attempt
from secagg_hook.original_answer import record_hidden_answer, record_translated_refusal
from secagg_hook.reporter import Reporter
from secagg_hook.settings import Settings

BILL = {"cost": 0.25, "is_byok": True, "cost_details": {"upstream_inference_cost": 5}}
CALLER_USAGE = {"cost": 7, "is_byok": True, "cost_details": {"upstream_inference_cost": 9}}
PAYLOAD = {"status": "success", "response_cost": 0.25, "prompt_tokens": 9, "completion_tokens": 2}


def report(fields, **event):
    """Returns the row of a log event."""
    rows, reporter = [], Reporter(Settings())
    reporter.sender = SimpleNamespace(add=lambda row, is_urgent: rows.append(row))
    reporter.add_event({"standard_logging_object": {**PAYLOAD, **fields}, **event})
    return rows[0]


def report_usage(logged_usage, response, **event):
    row = report({"response": response, "metadata": {"usage_object": logged_usage}}, **event)
    return row["metadata"]["usage_object"]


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


REFUSAL = {"choices": [{"finish_reason": "content_filter", "message": {"refusal": "No"}}]}
EMPTY = {"choices": [{"finish_reason": "stop", "message": {"content": ""}}]}
BROKEN_CALL = {"type": "function", "function": {"name": "search", "arguments": "{"}}
BROKEN = {"choices": [{"finish_reason": "tool_calls", "message": {"tool_calls": [BROKEN_CALL]}}]}


class TestWhenARedactedCallFallsBack:
    @pytest.fixture
    def attempt(self):
        attempt = Attempt("/v1/chat/completions")
        attempt.was_redacted = attempt.is_finished = True
        # LiteLLM does not update the request's own metadata for a fallback.
        attempt.data = {"metadata": {"model_info": {"id": "first"}}}
        return attempt

    def record(self, attempt, deployment, response, field="metadata", record_answer=record_hidden_answer):
        parameters = {field: {"model_info": {"id": deployment}}}
        record_answer({"secagg_attempt": attempt, "litellm_params": parameters}, response)

    def report_message(self, attempt, deployment):
        row = report({"model_id": deployment, "response": EMPTY}, secagg_attempt=attempt)
        return row["response"]["choices"][0]["message"]

    @pytest.mark.parametrize(("deployment", "content"), [("first", "{}"), ("second", "")])
    def test_judges_each_deployment_by_its_own_answer(self, attempt, deployment, content):
        self.record(attempt, "first", REFUSAL)
        self.record(attempt, "second", EMPTY)
        assert self.report_message(attempt, deployment)["content"] == content

    @pytest.mark.parametrize("field", ["metadata", "litellm_metadata"])
    def test_detects_the_broken_arguments_of_the_fallback(self, attempt, field):
        self.record(attempt, "first", REFUSAL, field)
        self.record(attempt, "second", BROKEN, field)
        assert self.report_message(attempt, "second")["tool_calls"][0]["function"]["arguments"] == "not JSON"

    def test_accepts_the_translated_refusal_of_the_fallback(self, attempt):
        output = [{"type": "message", "content": [{"type": "refusal", "refusal": "No"}]}]
        self.record(attempt, "second", {"status": "completed", "output": output}, "metadata", record_translated_refusal)
        assert self.report_message(attempt, "second")["content"] == "{}"

    def test_uses_the_answer_of_a_call_without_a_deployment(self, attempt):
        self.record(attempt, None, REFUSAL)
        assert self.report_message(attempt, "")["content"] == "{}"

    def test_ignores_a_first_answer_that_is_logged_during_the_fallback(self, attempt):
        late = ModelResponse(**BROKEN)
        late._hidden_params["model_id"] = "first"
        self.record(attempt, "second", late)
        self.record(attempt, "second", EMPTY)
        assert self.report_message(attempt, "second") == {"content": "", "tool_calls": None}


class TestWhenLitellmInfersTheProvider:
    @pytest.fixture(autouse=True)
    def deploy(self, monkeypatch):
        deployment = {"model_name": "nova", "litellm_params": {"model": "amazon.nova-pro-v1:0"}}
        monkeypatch.setattr("secagg_hook.deployments.find_deployment", lambda deployment_id: deployment)

    @pytest.mark.parametrize("status", ["success", "failure"])
    def test_reports_the_provider_of_a_pass_through_call(self, status):
        row = report({"call_type": "allm_passthrough_route", "status": status, "custom_llm_provider": "bedrock"})
        assert row["custom_llm_provider"] == "bedrock"

    def test_reports_only_the_configuration_on_other_routes(self):
        assert report({"call_type": "acompletion", "custom_llm_provider": "bedrock"})["custom_llm_provider"] is None


# Queues the event of a request with a redaction header, and exits before LiteLLM's worker has started.
EXITING_PROXY = """
import asyncio, json, types
from litellm.litellm_core_utils.logging_worker import GLOBAL_LOGGING_WORKER as worker
from secagg_hook.redaction import RequestRedaction, current_request
from secagg_hook.reporter import Reporter
from secagg_hook.settings import Settings

reporter = Reporter(Settings())
reporter.sender = types.SimpleNamespace(add=lambda row, is_urgent: print(json.dumps(row)))

async def log():
    payload = {"status": "success", "messages": [{"role": "user", "content": "zebra"}]}
    reporter.add_event({"standard_logging_object": payload})

async def handle_request():
    current_request.set(RequestRedaction({"headers": [(b"x-litellm-enable-message-redaction", b"true")]}))
    worker._ensure_queue()
    worker.enqueue(log())

asyncio.run(handle_request())
"""


@pytest.fixture(scope="module")
def output():
    command = [sys.executable, "-c", EXITING_PROXY]
    return subprocess.check_output(command, cwd=Path(__file__).parent.parent, text=True).splitlines()[-1]


class TestWhenLitellmLogsAQueuedCallAtExit:
    def test_sends_no_text(self, output):
        assert (json.loads(output)["status"], "zebra" in output) == ("success", False)

    def test_excludes_the_call_from_rounds(self, output):
        assert json.loads(output)["secagg"].get("ranking_id") == "private"
