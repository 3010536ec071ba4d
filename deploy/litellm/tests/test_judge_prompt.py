import random

import pytest

from secagg_hook.judge_prompt import MAX_QUESTION_BYTES, SECTION_BYTES, build_judge_prompt, count_bytes
from secagg_hook.judge_rendering import Turn, list_turns

SYSTEM = "Follow the rules. " * 2000
QUESTION = "Which function parses the date?"
RESULT = "const value = compute(input);\n" * 2000
ASKED = {"role": "user", "content": QUESTION}


def read_graded_text(turns, answer="An answer"):
    prompt = build_judge_prompt("", turns, answer)
    return prompt and prompt.messages[1]["content"]


@pytest.mark.parametrize(
    "request_body",
    [
        {"messages": [{"role": "system", "content": SYSTEM}, ASKED, {"role": "tool", "content": RESULT}]},
        {
            "system": SYSTEM,
            "messages": [ASKED, {"role": "user", "content": [{"type": "tool_result", "content": RESULT}]}],
        },
        {"instructions": SYSTEM, "input": [ASKED, {"type": "function_call_output", "output": RESULT}]},
    ],
)
def test_keeps_the_question_between_a_system_prompt_and_a_tool_result(request_body):
    text = read_graded_text(list_turns(request_body))
    assert f"Follow the rules. \n[user] {QUESTION}\n[tool] const value" in text


def test_gives_no_prompt_if_the_question_does_not_fit():
    assert read_graded_text([Turn("user", "x" * MAX_QUESTION_BYTES)]) is None


def test_gives_no_prompt_without_a_question():
    assert read_graded_text([Turn("system", SYSTEM)]) is None


def test_never_shortens_the_answer():
    answer = f"First {'答' * 20_000} last"
    assert answer in read_graded_text([Turn("user", QUESTION)], answer)


def test_any_conversation_is_bounded_and_contains_its_question():
    generator = random.Random(1)

    def draw_turns(roles):
        sizes = generator.choices([1, 50, 3000, 20_000], k=generator.randrange(30))
        return [Turn(generator.choice(roles), generator.choice("aé答") * size) for size in sizes]

    for _ in range(200):
        question = "?" * generator.randrange(1, MAX_QUESTION_BYTES - 10)
        earlier = [*draw_turns(["system", "user", "assistant"]), Turn("assistant", "Yes")]
        text = read_graded_text([*earlier, Turn("user", question), *draw_turns(["assistant", "tool"])])
        assert f"[user] {question}\n" in text
        assert count_bytes(text) < SECTION_BYTES["CONVERSATION"] + 500
