import pytest

from secagg_hook.judge_answer import render_answer
from secagg_hook.judge_rendering import list_turns, render_tools

TEXT = {"type": "message", "content": [{"type": "output_text", "text": "Done."}]}
ACTIONS = [
    {"type": "custom_tool_call", "name": "edit", "input": "THE-ACTION"},
    {"type": "apply_patch_call", "operation": {"type": "update_file", "diff": "THE-ACTION"}},
    {"type": "shell_call", "action": {"commands": ["THE-ACTION"]}},
    {"type": "code_interpreter_call", "code": "THE-ACTION", "outputs": [{"type": "logs", "logs": "1"}]},
    {"type": "mcp_call", "name": "read", "arguments": "{}", "output": "THE-ACTION"},
    {"type": "a_future_call", "text": "a label", "payload": "THE-ACTION"},
]
MEDIA = [
    {"type": "image_generation_call", "result": "AAAA"},
    {"type": "code_interpreter_call", "code": "plot()", "outputs": [{"type": "image", "url": "plot.png"}]},
]


def render_items(*items):
    """Returns the renderings of a response on /v1/responses, and of both forms of its stream."""
    finished = [{"type": "response.output_item.done", "item": item} for item in items]
    return {
        render_answer([{"output": list(items)}], is_stream=False),
        render_answer([{"type": "response.completed", "response": {"output": list(items)}}], is_stream=True),
        render_answer([*finished, {"type": "response.completed", "response": {"output": []}}], is_stream=True),
    }


def render_deltas(*deltas):
    return render_answer([{"choices": [{"delta": delta}]} for delta in deltas], is_stream=True)


@pytest.mark.parametrize("item", ACTIONS)
def test_shows_every_kind_of_tool_call(item):
    [text] = render_items({"type": "reasoning", "content": "Hm"}, TEXT, item)
    assert text.startswith("Done.\n[") and "THE-ACTION" in text
    assert "THE-ACTION" in list_turns({"input": [item]})[0].text


@pytest.mark.parametrize("item", MEDIA)
def test_rejects_output_with_a_picture(item):
    assert render_items(TEXT, item) == {None}


@pytest.mark.parametrize("media", [{"images": [{"image_url": {"url": "data:"}}]}, {"audio": {"data": "AAAA"}}])
def test_rejects_a_chat_message_with_media(media):
    assert render_answer([{"choices": [{"message": {"content": "Here", **media}}]}], is_stream=False) is None
    assert render_deltas({"content": "Here"}, media) is None


@pytest.mark.parametrize("is_stream", [False, True])
def test_rejects_several_choices(is_stream):
    assert render_answer([{"choices": [{"index": i, "text": "Hi"} for i in range(2)]}], is_stream) is None


def test_joins_interleaved_chat_tool_calls():
    calls = [
        {"index": 0, "type": "custom", "custom": {"name": "edit", "input": "a"}},
        {"index": 1, "type": "function", "function": {"name": "read", "arguments": "{"}},
        {"index": 0, "type": "custom", "custom": {"input": "a"}},
        {"index": 1, "type": "function", "function": {"name": None, "arguments": "}"}},
    ]
    assert render_deltas(*({"tool_calls": [call]} for call in calls)) == "[tool call] edit aa\n[tool call] read {}"


def test_shows_the_blocks_of_a_messages_stream():
    blocks = [
        {"type": "tool_use", "name": "draw", "input": {"type": "image"}},
        {"type": "web_search_tool_result", "content": [{"title": "A page", "encrypted_content": "AAAA"}]},
    ]
    events = [{"type": "content_block_start", "index": i, "content_block": block} for i, block in enumerate(blocks)]
    assert render_answer(events, is_stream=True).splitlines() == [
        '[tool call] draw {"type":"image"}',
        '[item] {"type":"web_search_tool_result","content":[{"title":"A page"}]}',
    ]


def test_omits_the_credentials_of_a_tool():
    tool = {"type": "mcp", "authorization": "secret", "headers": {"x-key": "secret"}, "server_url": "/secret"}
    assert render_tools({"tools": [tool]}) == '[{"type":"mcp"}]'
