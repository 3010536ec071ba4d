import pytest

from secagg_hook.rows import build_row
from secagg_hook.summary import describe_tools, summarise_response

FIND = {"type": "function", "name": "find", "description": "secret"}
NAMED = {"type": "function", "function": {"name": "find"}}


@pytest.mark.parametrize(
    ("tool", "expected"),
    [
        ({"type": "namespace", "name": "shop", "tools": [FIND]}, NAMED),
        ({"type": "custom", "name": "find", "input_schema": {"type": "object"}}, NAMED),
        ({"type": "custom", "name": "patch"}, {"type": "custom", "custom": {"name": "patch"}}),
        ({"type": "bash_20250124", "name": "bash"}, {"type": "bash_20250124"}),
    ],
)
def test_reports_only_the_type_and_name_of_a_tool(tool, expected):
    assert describe_tools({"model_parameters": {"tools": [tool]}}) == [expected]


@pytest.mark.parametrize(
    "fields",
    [
        {"response": {"previous_response_id": "resp_1"}},
        {"messages": [{"type": "additional_tools"}]},
        {"messages": [{"content": [{"type": "tool_addition"}]}]},
    ],
)
def test_marks_a_list_of_tools_that_may_be_incomplete(fields):
    assert describe_tools({"model_parameters": {"tools": [FIND]}, **fields}) == [NAMED, {"type": "additional_tools"}]


def test_reports_phases_and_refusals_without_their_text():
    content = [{"type": "output_text", "text": "Wait"}, {"type": "refusal", "refusal": "No"}]
    summary = summarise_response({"output": [{"type": "message", "phase": "commentary", "content": content}]}, False)
    parts = [{"type": "output_text", "text": "W"}, {"type": "refusal", "refusal": "N"}]
    assert summary["output"] == [{"type": "message", "phase": "commentary", "content": parts}]


@pytest.mark.parametrize("name", ["text", "output_config"])
def test_reports_requested_json_whole_but_not_its_schema(name):
    parameters = {name: {"format": {"type": "json_schema", "schema": {"title": "secret"}}}}
    response = {"choices": [{"message": {"content": "{}"}}]}
    row = build_row({"model_parameters": parameters, "response": response}, "call", None)
    assert row["model_parameters"][name] == {"format": {"type": "json_schema"}}
    assert row["response"]["choices"][0]["message"]["content"] == "{}"


def test_reports_the_code_of_a_failed_response():
    response = {"status": "failed", "error": {"code": "invalid_prompt", "message": "secret"}, "output": []}
    assert summarise_response(response, False)["error"] == {"code": "invalid_prompt"}
