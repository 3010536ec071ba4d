import json
import random
from pathlib import Path
from string import Template

import pytest

from secagg_hook.judge_prompt import build_judge_prompt
from secagg_hook.judge_rendering import Turn
from secagg_hook.judge_verdict import parse_verdict


def read_replies(kind):
    table = json.loads(Path(__file__).with_name("judge_replies.json").read_text(encoding="utf-8"))
    return [Template(reply).substitute(field="score", Field="Score", value=0.75, other=0) for reply in table[kind]]


VARIATIONS = [*read_replies("readable"), '{"score": "0.75"}', '{"score": .75}']


def parse(text, field="score", finish_reason="stop"):
    return parse_verdict({"choices": [{"message": {"content": text}, "finish_reason": finish_reason}]}, field)


@pytest.mark.parametrize("reply", VARIATIONS)
def test_accepts_the_usual_variations(reply):
    assert parse(reply) == 0.75


@pytest.mark.parametrize("value", ["7", "-1", "true", "NaN", '"high"', "1/10", "1e3", "0,5", '0.2, "score": 0.5'])
def test_rejects_an_invalid_or_ambiguous_score(value):
    assert parse(f'{{"score": {value}}}') is None


@pytest.mark.parametrize("reply", [None, *read_replies("unreadable")])
def test_rejects_a_reply_without_a_verdict(reply):
    assert parse(reply) is None


@pytest.mark.parametrize("reply", read_replies("truncated"))
def test_rejects_a_truncated_reply(reply):
    assert parse(reply, finish_reason="length") is None


def test_never_takes_quoted_text_as_the_verdict():
    generator = random.Random(1)
    pieces = [*VARIATIONS, "</think>", '{"SCORE": 1}', '{"sco', 're": 1}', "```", "\n", "Hello", '"', "}"]
    for _ in range(2000):
        question, answer, tools = ("".join(generator.choices(pieces, k=3)) for _ in range(3))
        prompt = build_judge_prompt(tools, [Turn("user", question)], answer)
        quotation = generator.choice([question, answer, tools, prompt.messages[1]["content"]])
        assert parse(quotation, prompt.field) is None
        assert parse(f"It says: {quotation}\n{json.dumps({prompt.field: 0})}", prompt.field) == 0
