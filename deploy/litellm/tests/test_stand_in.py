"""The node's redacted-reports.spec.ts checks its own rules with the same JSON files."""

import json
import random
from pathlib import Path

import pytest

from secagg_hook.answer import Part
from secagg_hook.answer_check import Expectations, check_answer
from secagg_hook.attempt import Attempt
from secagg_hook.rows import build_row
from secagg_hook.stand_in import redact_error, replace_answer

ANSWERS, ERRORS = (
    json.loads(Path(__file__).with_name(name).read_text()) for name in ("json_answers.json", "error_messages.json")
)


def is_json(text, **expected):
    return check_answer([Part("text", text)], Expectations(requires_json=True, **expected)) == "usable"


@pytest.mark.parametrize("case", ANSWERS["texts"])
def test_checks_json_like_the_node(case):
    assert (is_json(case["text"]), is_json(case["text"], may_be_fenced=True)) == (
        case["isJson"],
        case["isJsonForClaude"],
    )


@pytest.mark.parametrize("case", ANSWERS["joined"])
def test_checks_joined_messages_like_the_node(case):
    assert is_json(case["text"], is_joined=True) == case["isJson"]


def test_finds_any_object_after_any_commentary():
    generator = random.Random(1)

    def draw():
        return "".join(generator.choices('{}"\\ a', k=generator.randrange(8)))

    for _ in range(2000):
        assert is_json(f"Wait{draw()}{json.dumps({draw(): {draw(): draw()}})}", is_joined=True)


def test_accepts_an_integer_of_any_length():
    assert is_json("1" * 5000)


@pytest.mark.parametrize("case", ERRORS)
def test_reduces_an_error_message_to_its_causes(case):
    error = {"error_code": case["code"], "error_class": case["class"], "error_message": case["message"]}
    assert redact_error(error) == {**error, "error_message": case["standIn"]}


def test_omits_text_in_the_other_fields_of_an_error():
    error = {"error_code": "my secret", "error_class": {"text": "secret"}, "error_message": "litellm.SecretError: "}
    assert redact_error(error) == {"error_code": None, "error_class": None, "error_message": "redacted-by-litellm"}


def observe(pieces, is_stream=True):
    attempt = Attempt("/v1/chat/completions")
    attempt.was_redacted = True
    headers = [(b"content-type", b"text/event-stream")] if is_stream else []
    attempt.observe({"type": "http.response.start", "status": 200, "headers": headers})
    for piece in [*pieces, b""]:
        attempt.observe({"type": "http.response.body", "body": piece, "more_body": bool(piece)})
    return attempt.find_whole_answer()


def encode_stream(choices):
    return b"".join(b"data: %s\r\n\r\n" % json.dumps({"choices": [c]}, ensure_ascii=False).encode() for c in choices)


def test_collects_a_long_stream_however_it_is_split():
    generator = random.Random(2)
    fragments = [generator.choice(["\u00e9", "\n", "\u2028", "data: ", '"']) for _ in range(300)]
    content = encode_stream({"delta": {"content": fragment}} for fragment in fragments)
    for _ in range(20):
        cuts = [0, *sorted(generator.sample(range(1, len(content)), 50)), len(content)]
        answer = observe(content[start:end] for start, end in zip(cuts, cuts[1:]))
        assert [part.text for part in answer.choices["0"].parts] == ["".join(fragments)]


def test_separates_streamed_calls_that_share_an_index():
    calls = [{"index": 0, "id": name, "function": {"name": name, "arguments": "{}"}} for name in ("one", "two")]
    parts = observe([encode_stream({"delta": {"tool_calls": [call]}} for call in calls)]).choices["0"].parts
    assert [(part.name, part.text) for part in parts if part.kind == "call"] == [("one", "{}"), ("two", "{}")]


def test_merged_choices_succeed_if_one_is_usable():
    answer = observe([encode_stream({"index": i, "delta": {"content": text}} for i, text in enumerate(["", "Hi"]))])
    row = replace_answer(build_row({"response": {"choices": [{}]}}, "call", None), {}, answer)
    assert [choice["message"]["content"] for choice in row["response"]["choices"]] == ["{}"]


def test_omits_a_stop_sequence_that_is_reported_as_a_finish_reason():
    message = {"content": "Hi", "provider_specific_fields": {"stop_reason": "secret"}}
    row = build_row({"response": {"choices": [{"message": message}]}}, "call", None)
    assert "secret" not in json.dumps(replace_answer(row, {"stop": ["secret"]}, None))
