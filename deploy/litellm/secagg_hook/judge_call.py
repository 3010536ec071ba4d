"""Submits a grading call to the proxy with the caller's credentials.

LiteLLM therefore applies the caller's access rules, budgets and guardrails to the call.
"""

from __future__ import annotations

import asyncio
import re
from contextlib import suppress
from typing import NamedTuple

from starlette.types import Message, Scope

from .attempt import FALLBACK_SETTINGS, Attempt, current_attempt, replay_body
from .caller import Caller
from .internals import find_internal
from .judge_parameters import JudgeParameters
from .judge_privacy import list_guardrails
from .judge_prompt import JudgePrompt
from .judge_verdict import build_verdict_format
from .prices import Price
from .values import Json, encode_json

JUDGE_MARK = {"secagg_judge": True}
# Reasoning models can take minutes.
JUDGE_TIMEOUT_S = 180.0
# An upper bound on the tokens of the instructions, the schema, the delimiters and the provider's message framing.
JUDGE_OVERHEAD_TOKENS = 1600
# These headers describe the caller's own call. All other headers may identify the caller, and are copied.
CALL_HEADERS = re.compile(
    rb"content-|transfer-encoding|accept|anthropic-|x-secagg-|idempotency-key"
    rb"|x-litellm-(?:call-id|[a-z-]*timeout|num-retries|spend-logs-metadata)"
)


class Grading(NamedTuple):
    """A request whose answer the judge may grade."""

    caller: Caller
    # The name under which the caller can call the judge.
    model: str
    price: Price
    parameters: JudgeParameters
    max_answer_bytes: int
    # The expected cost of the grading call, from the request and list prices alone.
    expected_usd: float = 0.0

    def compute_cost(self, input_tokens: float, output_tokens: float) -> float:
        return input_tokens * self.price.input_usd_per_token + output_tokens * self.price.output_usd_per_token

    def compute_max_cost(self, text_bytes: int) -> float:
        """A token is at least one byte long."""
        return self.compute_cost(JUDGE_OVERHEAD_TOKENS + text_bytes, self.parameters.max_output_tokens)


async def call_judge(grading: Grading, prompt: JudgePrompt, graded: Attempt, original: Scope) -> Attempt:
    """Submits a grading call to the proxy as the caller of `original`. The status is 0 after a timeout."""
    body: Json = {
        "model": grading.model,
        "messages": prompt.messages,
        **grading.parameters.limit,
        "metadata": {"tags": grading.caller.tags, "spend_logs_metadata": JUDGE_MARK},
        # A semantic cache would return the verdict on another answer, because all grading prompts are similar.
        "cache": {"no-cache": True, "no-store": True},
        # The reservation covers one call to this model.
        "num_retries": 0,
        "disable_fallbacks": True,
        **{setting: [] for setting in FALLBACK_SETTINGS},
    }
    if grading.parameters.has_structured_output:
        body["response_format"] = build_verdict_format(prompt.field)
    optional = {"guardrails": list_guardrails(graded), "user": graded.metadata.get("user_api_key_end_user_id")}
    content = encode_json({**body, **{name: value for name, value in optional.items() if value}})
    path = f"{original.get('root_path', '').rstrip('/')}/v1/chat/completions"
    headers = [header for header in original["headers"] if not CALL_HEADERS.match(header[0])]
    scope = {
        **{name: original[name] for name in ("type", "asgi", "http_version", "method", "scheme") if name in original},
        **{name: original[name] for name in ("client", "server", "root_path") if name in original},
        "path": path,
        "raw_path": path.encode(),
        "query_string": b"",
        "headers": [*headers, (b"content-type", b"application/json"), (b"content-length", b"%d" % len(content))],
    }
    call = Attempt(path)
    call.is_judge_call = True
    call.graded_choice = graded.choice

    async def send(message: Message) -> None:
        call.observe(message)

    # The call never disconnects: after the body, `receive` waits on a queue that stays empty.
    receive = replay_body(content, asyncio.Queue[Message]().get)
    current_attempt.set(call)
    # LiteLLM would count its own timeout against the deployment, and could put it on cooldown for callers too.
    with suppress(asyncio.TimeoutError):
        await asyncio.wait_for(find_internal("app")(scope, receive, send), JUDGE_TIMEOUT_S)
    return call
