"""Decides which texts the judge may receive."""

from __future__ import annotations

import re
from typing import Any

import litellm

from .attempt import Attempt
from .caller import Caller
from .diagnostics import report_problem, warn_once
from .judge_answer import render_answer
from .judge_prompt import JudgePrompt, build_judge_prompt, count_bytes
from .judge_rendering import list_turns, render_tools
from .redaction import list_logging_settings, requests_redaction, turns_off_logging
from .values import Json, as_list


def list_guardrails(attempt: Attempt) -> list[Any]:
    """Returns the guardrails that the key, the policies, the request and the deployment attached to a call."""
    sent = attempt.sent or {}
    managed = attempt.metadata.get("_pipeline_managed_guardrails") or []
    names = [*as_list(attempt.metadata.get("guardrails")), *managed, *as_list(sent.get("guardrails"))]
    return [*names, *attempt.inherited.get("guardrails", [])]


def _may_reveal_masked_text(original: Json, sent: Json, answer: str, attempt: Attempt) -> bool:
    """Some guardrails mask a value in the prompt and restore it in the answer. The judge must not receive it."""

    def list_words(*texts: str) -> set[str]:
        return set(re.findall(r"\w+", " ".join(texts)))

    def list_request_words(request: Json) -> set[str]:
        return list_words(render_tools(request), *(turn.text for turn in list_turns(request)))

    masked = list_request_words(original) - list_request_words(sent)
    if not masked:
        return False
    from litellm.types.guardrails import GuardrailEventHooks

    data = {"metadata": {"guardrails": list_guardrails(attempt)}}
    guardrails = [callback for callback in litellm.callbacks if hasattr(callback, "should_run_guardrail")]
    can_rewrite = any(guardrail.should_run_guardrail(data, GuardrailEventHooks.post_call) for guardrail in guardrails)
    # Callbacks other than guardrails can rewrite an answer too.
    return can_rewrite or not masked.isdisjoint(list_words(answer))


def prepare_judge_prompt(body: Json, attempt: Attempt, max_answer_bytes: int) -> JudgePrompt | None:
    """Returns None if the answer must not be graded."""
    if attempt.sent is None:
        warn_once("secagg_router cannot see the prompts that models receive, so the judge grades nothing")
        return None
    if attempt.is_redacted or _is_private(attempt.data) or _is_private(attempt.sent):
        return None
    answer = render_answer(attempt.read_events(), bool(attempt.data.get("stream")))
    if answer is None or count_bytes(answer) > max_answer_bytes:
        cause = "contains media or several choices" if answer is None else f"exceeds {max_answer_bytes} bytes"
        report_problem("judge_skipped", f"an answer has no score because it {cause}", "score it in your application")
        return None
    if _may_reveal_masked_text(body, attempt.sent, answer, attempt):
        return None
    return build_judge_prompt(render_tools(attempt.sent), list_turns(attempt.sent), answer)


def _is_private(fields: Json) -> bool:
    return str(fields.get("no-log")).lower() in ("true", "1") or turns_off_logging(fields)


def forbids_logging(caller: Caller) -> bool:
    """Detects the no-log and redaction settings that are known before the call."""
    if litellm.turn_off_message_logging:
        warn_once("the judge grades nothing, because turn_off_message_logging is set")
        return True
    body, key = caller.body, caller.key
    return requests_redaction(body, caller.headers, key) or any(map(_is_private, list_logging_settings(body, key)))
