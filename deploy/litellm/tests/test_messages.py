import json
from pathlib import Path

import pytest

from secagg_hook.rows import build_row

PROMPTS = json.loads(Path(__file__).with_name("tool_results.json").read_text(encoding="utf-8"))


@pytest.mark.parametrize("messages", PROMPTS["following"])
def test_reports_that_a_call_follows_a_tool_result(messages):
    assert build_row({"messages": messages}, "call", None)["secagg"] == {"follows_tool_result": True}


@pytest.mark.parametrize("messages", PROMPTS["other"])
def test_reports_no_tool_result_for_other_prompts(messages):
    assert build_row({"messages": messages}, "call", None)["secagg"] == {}
