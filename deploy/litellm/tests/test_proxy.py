"""Tests that change LiteLLM or the hook's settings while the proxy runs."""

import asyncio
import functools
import json
import re
import secrets
from types import SimpleNamespace

import httpx
import pytest
from provider_scripts import answer_with

from secagg_hook import internals
from secagg_hook.judge_spend import JudgeBudget
from secagg_hook.problems import problems
from secagg_hook.rows import HEALTH_CHECK
from secagg_hook.settings import Settings

ROUTES = ("/v1/chat/completions", "/v1/completions", "/v1/messages", "/v1/responses")
# Without these names, the hook rejects calls for `best` on a proxy with policies.
ESSENTIAL = ("router", "policies", "resolve_policies")


@pytest.fixture
def configure(rig, monkeypatch):
    """Applies settings to the running hook."""

    def apply(**variables):
        default, changed = vars(Settings({})), vars(Settings({f"ROUTER_NODE_{n}": v for n, v in variables.items()}))
        for name, value in changed.items():
            if value != default[name]:
                monkeypatch.setattr(rig.hook.settings, name, value)

    return apply


@pytest.fixture
def reported(monkeypatch):
    """The codes and details of the problems that the hook reports."""
    found = []
    monkeypatch.setattr(problems, "add", lambda code, detail, *args: found.append((code, detail)))
    return found


def read_choice(response):
    return response.status_code, response.headers.get("x-secagg-model"), response.headers.get("x-secagg-reason")


def test_this_litellm_has_every_internal_name(rig, reported):
    internals.check_internals(has_judge=True)
    assert reported == []


@pytest.mark.parametrize("key", internals.INTERNALS)
def test_missing_name_is_logged_and_keeps_guardrails_and_reports(rig, key, monkeypatch, caplog, reported):
    import litellm

    from secagg_hook.attachment import attach_to_proxy

    # Attaching the hook again wraps these functions, so they have to be restored.
    wrapped = ("shut_down", "finish_stream", "finish_reasons", "read_stream", "build_choice", "build_payload")
    for name in (*wrapped, "prepare_call"):
        monkeypatch.setattr(*internals._locate(name), internals.find_internal(name))
    monkeypatch.setitem(internals.INTERNALS, key, internals.INTERNALS[key]._replace(attribute="renamed"))
    monkeypatch.setattr(rig.proxy.app, "middleware_stack", rig.proxy.app.build_middleware_stack())
    monkeypatch.setattr(litellm, "has_secagg_router", False)
    attach_to_proxy(has_judge=True)
    assert {code for code, _ in reported} == {"degraded_mode"}

    rig.best = "small"
    assert [rig.call(text=word).status_code >= 400 for word in ("forbidden", "restricted")] == [True, True]
    assert rig.calls == []
    assert rig.call().status_code == (503 if key in ESSENTIAL else 200)
    assert rig.call("large", metadata={"tags": [key]}).status_code == 200
    assert [row["model_group"] for row in rig.wait_for_rows(key)] == ["large"]
    [line] = [message for message in caplog.messages if message.startswith("secagg_router cannot")]
    assert internals.INTERNALS[key].purpose in line


@pytest.fixture
def replace_router(rig, monkeypatch):
    """Shows the hook another router than the one that LiteLLM itself uses."""

    def replace(router):
        monkeypatch.setattr(rig.proxy, "other_router", router, raising=False)
        monkeypatch.setitem(
            internals.INTERNALS, "router", internals.INTERNALS["router"]._replace(attribute="other_router")
        )

    return replace


def test_unreadable_router_rejects_best(rig, replace_router):
    replace_router(SimpleNamespace())
    assert (rig.call(text="forbidden").status_code, rig.calls) == (503, [])


def test_report_has_its_ranking_id_without_a_logging_object(rig, monkeypatch):
    """LiteLLM 1.73 creates that object after the callback has run."""
    callback = rig.hook.async_pre_call_hook

    def hide_logging_object(data, **options):
        return callback(data={**data, "litellm_logging_obj": None}, **options)

    monkeypatch.setattr(rig.hook, "async_pre_call_hook", hide_logging_object)
    rig.answer = {"ranking_id": "id-1"}
    rig.call(metadata={"tags": ["unlinked"]})
    assert rig.wait_for_rows("unlinked")[0]["secagg"]["ranking_id"] == "id-1"


@pytest.mark.parametrize(("model", "ranking_id"), [("best", "private"), ("large", None)])
def test_further_call_within_a_routed_request_is_private(rig, monkeypatch, model, ranking_id):
    """Tools and guardrails make such calls, often to the model that the node has selected."""
    callback, tag = rig.hook.async_pre_call_hook, f"further-{model}"

    async def call_again(data, **options):
        await callback(data=data, **options)
        await rig.proxy.llm_router.acompletion(data["model"], data["messages"], metadata={"tags": [tag]})

    monkeypatch.setattr(rig.hook, "async_pre_call_hook", call_again)
    rig.answer = {"ranking_id": "id-1"}
    rig.call(model)
    assert rig.wait_for_rows(tag)[0]["secagg"].get("ranking_id") == ranking_id
    assert read_logged_ids(rig, tag) == {ranking_id and "reported-by-hook"}


def read_logged_ids(rig, tag, status="success"):
    rows = rig.wait_for_log(lambda row: tag in row["request_tags"] and row["status"] == status)
    return {(row["metadata"]["spend_logs_metadata"] or {}).get("secagg_ranking_id") for row in rows}


@pytest.mark.parametrize("path", ROUTES)
@pytest.mark.parametrize("model", ["large", "reasoner"])
@pytest.mark.parametrize("stream", [False, True])
def test_built_in_log_marks_a_routed_call_without_its_id(rig, path, model, stream):
    rig.best, rig.answer, tag = model, {"ranking_id": "secret-id"}, f"marked{path}{model}{stream}"
    erased = {"spend_logs_metadata": {"secagg_ranking_id": None}}
    rig.call(path=path, stream=stream, metadata=erased, headers={"x-litellm-tags": tag})
    assert read_logged_ids(rig, tag) == {"reported-by-hook"}
    assert "secret-id" not in str(rig.wait_for_log(bool)) and "reported-by-hook" not in str(rig.calls)


def test_built_in_log_marks_a_failure_and_its_fallback(rig):
    rig.failing = {"large"}
    rig.call(metadata={"tags": ["failed"]})
    assert [read_logged_ids(rig, "failed", status) for status in ("failure", "success")] == [{"reported-by-hook"}] * 2


@pytest.mark.parametrize(("model", "mark"), [("best", {"secagg_ranking_id": "reported-by-hook"}), ("large", {})])
def test_built_in_log_retains_the_task_and_matches_the_report(rig, model, mark):
    tag = f"both-{model}"
    rig.call(model, metadata={"tags": [tag], "spend_logs_metadata": {"task": "poems"}})
    [row], payload = rig.wait_for_rows(tag), rig.wait_for_log(lambda row: tag in row["request_tags"])[0]
    assert payload["metadata"]["spend_logs_metadata"] == {"task": "poems", **mark}
    assert (payload["id"], payload["startTime"]) == (row["id"], row["startTime"])


@pytest.fixture
def expire_timers(rig, monkeypatch):
    """Fires the timers of a given duration when a silent model is called, so that no test waits for them."""

    def expire(seconds):
        call_later, tasks = rig.loop.call_later, []

        async def fire(callback, args):
            while not (rig.calls and rig.calls[-1]["model"] in rig.silent):
                await asyncio.sleep(0.01)
            rig.silent.discard(rig.calls[-1]["model"])
            callback(*args)

        def schedule(delay, callback, *args, **options):
            if delay == seconds and len(tasks) < count:
                tasks.append(rig.loop.create_task(fire(callback, args)))
            return call_later(delay, callback, *args, **options)

        count = len(rig.silent)
        monkeypatch.setattr(rig.loop, "call_later", schedule)

    return expire


@pytest.mark.parametrize("path", ROUTES)
@pytest.mark.parametrize(
    ("variable", "stream", "kind"),
    [
        ("ATTEMPT", False, "AttemptTimeout"),
        ("ATTEMPT", True, "AttemptTimeout"),
        ("FIRST_TOKEN", True, "FirstTokenTimeout"),
    ],
)
def test_silent_model_times_out_and_the_call_falls_back(rig, configure, expire_timers, path, variable, stream, kind):
    configure(**{f"{variable}_TIMEOUT_MS": "777000"})
    rig.silent, tag = {"large"}, f"{path}{variable}{stream}"
    rig.answer = {"ranking_id": "id-1"}
    expire_timers(777)
    response = rig.call(path=path, stream=stream, headers={"x-litellm-tags": tag})
    assert read_choice(response) == (200, "small", "fallback")
    rows = [(row["model_group"], row["error_information"]["error_class"] or None) for row in rig.wait_for_rows(tag, 2)]
    assert rows == [("large", kind), ("small", None)]
    assert [row["secagg"]["ranking_id"] for row in rig.wait_for_rows(tag, 2)] == ["id-1", "private"]
    assert [row["secagg"].get("fallback_of") for row in rig.wait_for_rows(tag, 2)] == [None, "id-1"]


def test_timeout_without_fallback_is_an_error_that_litellm_logs(rig, configure, expire_timers, monkeypatch):
    """LiteLLM's rate limiter frees the slot of a parallel request in this event."""
    events = []
    monkeypatch.setattr(rig.hook.reporter, "add_event", events.append)
    configure(ATTEMPT_TIMEOUT_MS="777000")
    rig.silent = {"large"}
    expire_timers(777)
    response = rig.call(disable_fallbacks=True)
    assert (response.status_code, response.json()["error"]["message"]) == (408, "large sent no answer within 777 s")
    rig.wait_for(lambda: any(getattr(event.get("exception"), "status_code", 0) == 408 for event in events))


def test_waiting_call_is_reported_as_pending(rig, expire_timers):
    rig.silent = {"large"}
    expire_timers(30)
    task = rig.loop.create_task(rig.send("large", metadata={"tags": ["pending"]}))
    [row] = rig.wait_for_rows("pending")
    task.cancel()
    assert (row["secagg"]["outcome"], row["error_information"]["error_code"]) == ("pending", 499)


def test_unsupported_parameter_value_skips_the_model_without_blame(rig):
    rig.best = "reasoner"
    assert read_choice(rig.call(temperature=0.2, metadata={"tags": ["value"]})) == (200, "small", "fallback")
    assert [row["model_group"] for row in rig.wait_for_rows("value")] == ["small"]


def test_price_per_million_tokens_is_reported_and_not_used(rig, reported):
    rig.best = "Typo"
    rig.call(metadata={"tags": ["price"]})
    assert ("Typo" in rig.rankings[0]["prices"], rig.wait_for_rows("price")[0]["response_cost"]) == (False, None)
    assert {(code, "Typo" in detail) for code, detail in reported} == {("implausible_price", True)}


def test_candidates_ignore_letter_case_and_report_unknown_names(rig, configure, reported):
    configure(CANDIDATES="LARGE, openai/gpt-4o, missing")
    assert read_choice(rig.call()) == (200, "large", "ranked")
    assert rig.rankings[0]["candidates"] == ["large", "openai/gpt-4o"]
    assert reported == [("invalid_setting", "the proxy has no model named missing")]


@pytest.fixture
def only_wildcards(rig, replace_router, monkeypatch):
    wildcards = [entry for entry in map(dict, internals.read_router()[0]) if "*" in entry["model_name"]]
    replace_router(SimpleNamespace(model_list=wildcards, model_group_alias={"best": "openai/gpt-4o-mini"}))
    monkeypatch.setattr(rig.hook.ranker, "_catalogue", None)
    monkeypatch.setattr(rig.hook.ranker, "_catalogue_expires_at", 0)


def test_wildcards_provide_the_models_of_the_catalogue(rig, only_wildcards):
    rig.best, rig.catalogue = "openai/gpt-4o", ["gpt-4o", "claude-sonnet-4-5", "text-embedding-3-small", "unknown"]
    rig.wait_for(lambda: read_choice(rig.call()) == (200, "openai/gpt-4o", "ranked"))
    assert rig.rankings[-1]["candidates"] == ["openai/gpt-4o-mini", "openai/gpt-4o"]


def test_wildcards_without_a_catalogue_reach_the_node_as_a_warning(rig, only_wildcards):
    rig.wait_for(lambda: rig.call() and any(warning["code"] == "no_candidates" for warning in rig.warnings))


@pytest.mark.parametrize(("setting", "is_allowed"), [("false", False), ("header", True), ("true", True)])
def test_header_replaces_the_judge_only_if_the_operator_allows_it(rig, configure, monkeypatch, setting, is_allowed):
    configure(JUDGE="small", CAN_SCORE=setting)
    prepared = []
    monkeypatch.setattr(rig.hook.judge, "prepare", lambda caller: asyncio.sleep(0, prepared.append(caller)))
    rig.answer = {"score_requested": True}
    response = rig.call(headers={"x-secagg-can-score": "true"})
    assert ("x-secagg-score-requested" in response.headers, not prepared) == (is_allowed, is_allowed)


def test_scored_request_bypasses_the_response_cache(rig, monkeypatch):
    import litellm

    monkeypatch.setattr(litellm, "cache", litellm.Cache())
    monkeypatch.setattr(rig.proxy.llm_router, "cache_responses", True)
    rig.wait_for(lambda: "x-litellm-cache-key" in rig.call().headers)
    rig.answer, count = {"score_requested": True}, len(rig.calls)
    rig.call(headers={"x-secagg-can-score": "true"})
    assert len(rig.calls) == count + 1


def test_exploration_does_not_move_a_session(rig):
    rig.answer = {"reason": "explore"}
    rig.call(litellm_session_id="s", metadata={"tags": ["explore"]})
    assert "conversation" not in rig.wait_for_rows("explore")[0]["secagg"]


def test_login_without_a_key_hash_is_identified_by_its_user(rig, monkeypatch):
    from litellm.proxy._types import UserAPIKeyAuth

    monkeypatch.setattr(
        rig.proxy, "user_custom_auth", lambda request, api_key: asyncio.sleep(0, UserAPIKeyAuth(user_id=api_key))
    )
    for user in ("ann", "bob"):
        rig.call(headers={"authorization": f"Bearer {user}", "x-litellm-tags": "login"})
    callers = [ranking["caller"] for ranking in rig.rankings]
    assert len(set(callers)) == 2
    assert {row["metadata"]["user_api_key_hash"] for row in rig.wait_for_rows("login", 2)} == set(callers)


def test_denied_model_is_tried_last_by_the_next_call(rig, monkeypatch):
    from litellm.proxy._types import UserAPIKeyAuth

    requested = []

    async def deny_large(request, api_key):
        requested.append((await request.json()).get("model"))
        if requested[-1] == "large":
            raise PermissionError
        return UserAPIKeyAuth(user_id="limited")

    monkeypatch.setattr(rig.proxy, "user_custom_auth", deny_large)
    monkeypatch.setattr("secagg_hook.denials.DENIAL_S", 3600)
    assert [read_choice(rig.call()) for _ in range(2)] == [(200, "small", "fallback")] * 2
    assert list(filter(None, requested)) == ["large", "small", "small"]


def test_stream_without_content_is_eventually_released(rig, monkeypatch):
    from secagg_hook import submission
    from secagg_hook.attempt import Attempt, Choice

    monkeypatch.setattr(submission, "MAX_WITHHOLD_S", 0)
    start = {"type": "http.response.start", "status": 200, "headers": [(b"content-type", b"text/event-stream")]}

    async def submit():
        received = asyncio.Queue()

        async def think(scope, receive, send):
            await send(start)
            assert received.empty()
            assert (await received.get())["status"] == 200

        attempt = Attempt("/v1/responses", Choice("large", "ranked"))
        call = submission.Submission(attempt, rig.hook.reporter, received.put, rig.loop.create_future())
        call.allow_fallback(rig.hook.settings, is_stream=True)
        return await call.run(think, {}, b"")

    assert rig.run(submit()) == []


@pytest.mark.parametrize("mode", ["during_call", "post_call"])
@pytest.mark.parametrize("kind", [ValueError, httpx.ConnectError])
def test_guardrail_error_of_any_type_prevents_a_fallback(rig, monkeypatch, mode, kind):
    import litellm
    from litellm.integrations.custom_guardrail import CustomGuardrail

    class BlockLarge(CustomGuardrail):
        async def async_moderation_hook(self, data, **options):
            if data["model"] == "large":
                raise kind("blocked")

        async def async_post_call_success_hook(self, data, **options):
            if data["model"] == "large":
                raise kind("blocked")

    guardrail = BlockLarge(guardrail_name="block-large", event_hook=mode, default_on=True)
    monkeypatch.setattr(litellm, "callbacks", [*litellm.callbacks, guardrail])
    assert read_choice(rig.call()) == (500, "large", "ranked")


def test_model_without_a_deployment_for_the_tags_is_skipped(rig, configure, monkeypatch):
    configure(CANDIDATES="small,tagged")
    monkeypatch.setattr("secagg_hook.eligibility._has_matching_tags", lambda *args: True)
    rig.best = "tagged"
    # LiteLLM 1.108 ignores the tags of a request to which this guardrail applies, even without the hook.
    monkeypatch.setattr("secagg_hook.policies.read_policies", dict)
    assert read_choice(rig.call(metadata={"tags": ["sales"]})) == (200, "small", "fallback")


def test_key_that_names_a_deleted_policy_is_routed(rig, monkeypatch):
    from litellm.proxy._types import UserAPIKeyAuth

    key = UserAPIKeyAuth(user_id="ann", metadata={"policies": ["forbidden", "deleted"]})
    monkeypatch.setattr(rig.proxy, "premium_user", True)
    monkeypatch.setattr(rig.proxy, "user_custom_auth", lambda request, api_key: asyncio.sleep(0, key))
    assert rig.call("large").status_code == 200
    assert read_choice(rig.call()) == (200, "large", "ranked")


@pytest.mark.parametrize(("root", "prefix"), [("/", ""), ("/llm", "/llm"), ("/llm", "")])
def test_call_is_routed_under_a_root_path(rig, monkeypatch, root, prefix):
    monkeypatch.setattr(rig.proxy.app, "root_path", root)
    assert read_choice(rig.call(path=f"{prefix}/v1/chat/completions")) == (200, "large", "ranked")


def test_timeout_response_has_the_cors_headers_of_the_proxy(rig, configure, expire_timers):
    origin, name = {"origin": "https://app.example"}, "access-control-allow-origin"
    allowed = rig.call("small", headers=origin).headers[name]
    configure(ATTEMPT_TIMEOUT_MS="777000")
    rig.silent = {"large"}
    expire_timers(777)
    response = rig.call(disable_fallbacks=True, headers=origin)
    assert (response.status_code, response.headers.get(name)) == (408, allowed)


def test_access_group_does_not_unlock_the_default_model_for_unrouted_calls(rig):
    from fastapi import HTTPException
    from litellm.proxy._types import UserAPIKeyAuth

    from secagg_hook.policies import protect_default_model

    key = UserAPIKeyAuth(models=["best"], access_group_ids=["embeddings"])
    with pytest.raises(HTTPException, match="403"):
        rig.run(protect_default_model({"model": "best", "metadata": {}}, key))


def test_reports_cached_and_reasoning_tokens(rig):
    rig.usage = {"prompt_tokens_details": {"cached_tokens": 7}, "completion_tokens_details": {"reasoning_tokens": 1}}
    rig.call(metadata={"tags": ["cached"]})
    usage = rig.wait_for_rows("cached")[0]["metadata"]["usage_object"]
    assert usage["prompt_tokens_details"]["cached_tokens"] == 7
    assert usage["completion_tokens_details"]["reasoning_tokens"] == 1


@pytest.fixture
def logged(rig, monkeypatch):
    """The payloads that LiteLLM passes to every logger."""
    payloads, add_event = [], rig.hook.reporter.add_event

    def record(event):
        payloads.append(event["standard_logging_object"])
        add_event(event)

    monkeypatch.setattr(rig.hook.reporter, "add_event", record)
    return payloads


def list_judge_calls(payloads):
    return [p for p in payloads if "secagg_judge" in (p["metadata"].get("user_api_key_auth_metadata") or ())]


def test_reports_the_cost_of_the_judge_and_marks_its_call(rig, logged, configure, monkeypatch, tmp_path):
    from secagg_hook.attachment import _record_sent_requests

    monkeypatch.setattr(*internals._locate("prepare_call"), internals.find_internal("prepare_call"))
    _record_sent_requests()
    configure(JUDGE="reasoner")
    monkeypatch.setattr(rig.hook.judge, "_budget", JudgeBudget(str(tmp_path / "spend.db"), 100))
    rig.answer = {"ranking_id": "id-1", "score_requested": True}
    rig.call()
    [row] = rig.wait_for(lambda: [row for row in rig.rows if row["call_type"] == "secagg_judge"])
    assert (row["secagg"], row["response_cost"]) == ({"ranking_id": "id-1"}, pytest.approx(9 * 1.25e-6 + 2 * 1e-5))
    assert [payload["model_group"] for payload in list_judge_calls(logged)] == ["reasoner"]


def test_response_that_is_too_large_for_the_judge_is_reported(rig, configure, reported, monkeypatch, tmp_path):
    configure(JUDGE="reasoner")
    monkeypatch.setattr(rig.hook.judge, "_budget", JudgeBudget(str(tmp_path / "spend.db"), 100))
    monkeypatch.setattr("secagg_hook.response.MAX_GRADED_RESPONSE_BYTES", 10)
    rig.answer = {"score_requested": True}
    rig.call(stream=True)
    assert "judge_skipped" in dict(reported)


@pytest.mark.parametrize("path", ROUTES)
@pytest.mark.parametrize("model", ["large", "reasoner"])
@pytest.mark.parametrize("field", ["metadata", "litellm_metadata"])
def test_metadata_of_a_caller_does_not_change_its_report(rig, logged, path, model, field):
    mark, tag = {"secagg_judge": True}, f"forged{path}{model}{field}"
    forged = {
        **{"user_api_key_hash": "0" * 64, "user_api_key_alias": HEALTH_CHECK, "model_group": "small"},
        "spend_logs_metadata": mark,
    }
    rig.best = model
    call = functools.partial(rig.call, path=path, headers={"x-litellm-tags": f"{tag},{HEALTH_CHECK}"})
    # Recent versions of LiteLLM reject this field themselves.
    if call(**{field: {**forged, "user_api_key_auth_metadata": mark}}).is_error:
        assert call(**{field: forged}).status_code == 200
    [row] = rig.wait_for_rows(tag)
    assert (row["model_group"], row["metadata"]["user_api_key_hash"]) == (model, rig.rankings[0]["caller"])
    assert HEALTH_CHECK not in str(row) and "secagg_judge" not in str(row)
    # The node trusts the logged key for all other call types.
    assert {payload["call_type"] for payload in list_judge_calls(logged)} <= {"aresponses"}


def test_health_check_keeps_its_tag(rig):
    import litellm

    rig.run(litellm.ahealth_check(rig.deploy("small", "hosted_vllm/small")["litellm_params"], mode="chat"))
    assert "request_id" not in rig.wait_for_rows(HEALTH_CHECK)[0]["secagg"]


@pytest.mark.parametrize("field", ["mock_response", "mock_timeout", "mock_testing_anything"])
def test_call_with_a_mock_setting_counts_if_a_provider_answered(rig, field):
    for model, fields in (("large", {field: "Invented"}), ("small", {})):
        rig.call(model, metadata={"tags": [field]}, **fields)
    rig.wait_for(lambda: any(row["model_group"] == "small" for row in rig.wait_for_rows(field, len(rig.calls))))
    assert sorted(row["model_group"] for row in rig.wait_for_rows(field)) == [call["model"] for call in rig.calls]


def test_price_in_a_request_is_not_reported(rig):
    price = {"input_cost_per_token": 1e-3, "output_cost_per_token": 1e-3}
    # Recent versions of LiteLLM reject such a request themselves.
    if rig.call("openai/unlisted", metadata={"tags": ["own-price"]}, **price).status_code == 200:
        assert not rig.wait_for_rows("own-price")[0]["response_cost"]


def test_reports_the_cost_that_a_provider_states(rig):
    rig.usage = {"cost": 0.25}
    rig.call("reseller", metadata={"tags": ["stated"]})
    assert rig.wait_for_rows("stated")[0]["response_cost"] == 0.25


def test_sends_the_billing_class(rig):
    rig.call(service_tier="flex")
    assert rig.rankings[0]["billing_class"] == "tier=flex"


@pytest.mark.parametrize("limit", [None, 20])
def test_reports_whether_the_caller_limited_the_output(rig, limit):
    rig.call(max_tokens=limit, metadata={"tags": [f"limit-{limit}"]})
    assert rig.wait_for_rows(f"limit-{limit}")[0]["secagg"]["has_output_limit"] is bool(limit)


@pytest.mark.parametrize("model", ["large", "best"])
def test_reports_the_finish_reason_that_litellm_replaces_in_a_stream(rig, model):
    rig.finish_reasons = {"large": "error"}
    rig.call(model, stream=True, metadata={"tags": ["default", f"ending-{model}"]})
    [row] = rig.wait_for_rows(f"ending-{model}")
    # Earlier versions of LiteLLM raise an error instead.
    assert row["status"] == "failure" or row["response"]["choices"][0]["native_finish_reason"] == "error"


def end_with(ending):
    """Returns a script whose answer has this text in place of its normal finish reason."""

    def respond(path, body):
        content, *rest = answer_with("Hello")(path, body)
        text = content if isinstance(content, str) else json.dumps(content)
        return re.sub(r'("(?:finish|stop)_reason": )"\w+"', lambda match: match[1] + ending, text), *rest

    return respond


@pytest.mark.parametrize("stream", [False, True])
class TestWhenAProviderBreaksOffItsAnswer:
    @pytest.fixture
    def report_reason(self, rig, stream):
        def report(model, ending, path="/v1/chat/completions"):
            rig.script, tag = end_with(ending), secrets.token_hex(8)
            response = rig.call(model, path=path, headers={"x-litellm-tags": f"default,{tag}"}, stream=stream)
            assert response.status_code == 200
            [row] = rig.wait_for_rows(tag)
            logged = row["response"]
            return logged["choices"][0]["native_finish_reason"] if "choices" in logged else logged.get("stop_reason")

        return report

    @pytest.mark.parametrize("model", ["gpt", "large", "claude"])
    def test_reports_the_original_finish_reason(self, report_reason, model):
        assert report_reason(model, '"network_error"') == "network_error"

    @pytest.mark.parametrize(("model", "path"), [("reseller", "/v1/messages"), ("claude", "/v1/responses")])
    def test_reports_it_after_a_translation_to_another_api(self, report_reason, model, path):
        assert report_reason(model, '"network_error"', path) == "network_error"

    @pytest.mark.parametrize("path", ["/v1/chat/completions", "/v1/responses"])
    def test_reports_it_despite_redaction(self, report_reason, monkeypatch, path):
        monkeypatch.setattr("litellm.turn_off_message_logging", True)
        assert report_reason("claude", '"network_error"', path) == "network_error"

    def test_reports_the_reason_that_openrouter_forwards(self, report_reason):
        assert report_reason("reseller", '"stop", "native_finish_reason": "network_error"') == "network_error"


@pytest.mark.parametrize("stream", [False, True])
def test_ignores_the_finish_reason_of_a_call_by_a_guardrail(rig, monkeypatch, stream):
    import litellm
    from litellm.integrations.custom_logger import CustomLogger

    class Guardrail(CustomLogger):
        async def async_pre_call_hook(self, user_api_key_dict, cache, data, call_type):
            await self.call_model()

        async def async_post_call_success_hook(self, data, user_api_key_dict, response):
            await self.call_model()

        async def call_model(self):
            options = {"api_base": f"{rig.url}/provider", "api_key": "none", "stream": stream}
            response = await litellm.acompletion("openai/guard", [{"role": "user", "content": "Hi"}], **options)
            if stream:
                _ = [chunk async for chunk in response]

    monkeypatch.setattr(litellm, "callbacks", [*litellm.callbacks, Guardrail()])
    rig.script = lambda path, body: end_with('"network_error"' if body["model"] == "guard" else '"stop"')(path, body)
    rig.call("large", stream=stream, metadata={"tags": ["default", f"guarded-{stream}"]})
    [row] = rig.wait_for_rows(f"guarded-{stream}")
    assert "guard" in [call["model"] for call in rig.calls]
    assert row["response"]["choices"][0]["native_finish_reason"] is None


@pytest.mark.parametrize("path", ["/v1/chat/completions", "/v1/messages"])
class TestWhenLiteLLMFallsBackForAStream:
    @pytest.fixture
    def report_fallback(self, rig, monkeypatch, path):
        """Returns a function that streams chunks from the fallback, and returns the fallback's row."""
        monkeypatch.setattr(rig.proxy.llm_router, "fallbacks", [{"large": ["small"]}])

        def report(*choices):
            head, tag = {"id": "call", "created": 1, "object": "chat.completion.chunk"}, secrets.token_hex(8)
            events = [json.dumps({**head, "choices": [{"index": 0, "delta": {}, **choice}]}) for choice in choices]
            responses = {
                "large": ({"error": {"message": "overloaded"}}, "application/json", 500),
                "small": ("".join(f"data: {event}\n\n" for event in events), "text/event-stream"),
            }
            rig.script = lambda _, body: responses[body["model"]]
            rig.call("large", path=path, headers={"x-litellm-tags": f"default,{tag}"}, stream=True)
            rows = {row["model_group"]: row for row in rig.wait_for_rows(tag, 2)}
            assert rows["large"]["status"] == "failure"
            return rows["small"]

        return report

    def test_reports_the_replaced_finish_reason_of_the_fallback(self, report_fallback):
        row = report_fallback({"delta": {"content": "Hello"}}, {"finish_reason": "error"})
        assert row["response"]["choices"][0]["native_finish_reason"] == "error"

    def test_reports_the_cut_stream_of_the_fallback(self, report_fallback):
        assert report_fallback({"delta": {"content": "Hello"}})["secagg"]["outcome"] == "broken_stream"

    def test_does_not_blame_the_first_error_on_a_fallback_without_text(self, report_fallback):
        row = report_fallback({"delta": {"role": "assistant"}}, {"finish_reason": "length"})
        assert (row["status"], row["secagg"].get("outcome")) == ("success", None)


def test_retry_does_not_inherit_the_replaced_finish_reason(rig):
    chunk = {"id": "call", "created": 1, "choices": [{"index": 0, "delta": {}, "finish_reason": "error"}]}
    broken = "".join(f"data: {json.dumps(event)}\n\n" for event in (chunk, {"error": {"message": "busy", "code": 503}}))
    rig.script = lambda *request: answer_with("Hello")(*request) if rig.calls[1:] else (broken, "text/event-stream")
    rig.call("large", path="/v1/messages", headers={"x-litellm-tags": "default,retried"}, stream=True, num_retries=1)
    if len(rig.calls) == 1:
        pytest.skip("this version of LiteLLM does not retry a stream")
    [row] = [row for row in rig.wait_for_rows("retried", 2) if row["status"] == "success"]
    assert row["response"]["choices"][0]["native_finish_reason"] is None


@pytest.mark.parametrize("stream", [False, True])
@pytest.mark.parametrize("path", ["/v1/chat/completions", "/v1/completions", "/v1/messages", "/v1/responses"])
class TestWhenLiteLLMsOwnFallbackFails:
    @pytest.fixture
    def report_chain(self, rig, monkeypatch, path, stream):
        """Returns a function that makes a call with two fallbacks, and returns its rows."""
        if not hasattr(type(rig.hook).__base__, "async_post_call_failure_deployment_hook"):
            pytest.skip("this version of LiteLLM has no callback for the errors of a fallback")
        if stream and path == "/v1/completions":
            pytest.skip("LiteLLM does not fall back for such a stream")
        monkeypatch.setattr(rig.proxy.llm_router, "fallbacks", [{"large": ["Typo", "small"]}])

        def report(headers=()):
            tag = secrets.token_hex(8)
            rig.call("large", path=path, headers={"x-litellm-tags": f"default,{tag}", **dict(headers)}, stream=stream)
            rig.wait_for(lambda: any(row["model_group"] == "small" for row in rig.wait_for_rows(tag)))
            return rig.wait_for_rows(tag)

        return report

    @staticmethod
    def fail(_, body):
        status = {"large": 500, "typo": 503, "small": 429}[body["model"]]
        return {"error": {"message": "cannot answer a private prompt"}}, "application/json", status

    def test_reports_each_model_with_its_own_error(self, rig, report_chain):
        rig.script = self.fail
        errors = [(row["model_group"], str(row["error_information"]["error_code"])) for row in report_chain()]
        assert errors == [("large", "500"), ("Typo", "503"), ("small", "429")]

    def test_reports_the_failure_before_a_later_success(self, rig, report_chain):
        rig.failing = {"large", "typo"}
        outcomes = [(row["model_group"], row["status"]) for row in report_chain()]
        assert outcomes == [("large", "failure"), ("Typo", "failure"), ("small", "success")]

    def test_gives_the_rows_one_call_id_and_different_start_times(self, rig, report_chain):
        rig.script = self.fail
        rows = report_chain()
        assert len({row["litellm_call_id"] for row in rows}) == 1
        assert len({row["startTime"] for row in rows}) == 3

    def test_omits_the_error_text_of_a_redacted_call(self, rig, report_chain):
        rig.script = self.fail
        assert len(report_chain({"x-litellm-enable-message-redaction": "true"})) == 3
        assert b"private prompt" not in rig.node_bytes
