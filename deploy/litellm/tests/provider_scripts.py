"""Builds a provider's response in the format of the API that LiteLLM has called."""

import json
import secrets


def _split(text):
    return text[: len(text) // 2], text[len(text) // 2 :]


def _build_chat(text, call, usage, refusal):
    counts = {"prompt_tokens": 9, "completion_tokens": 3, "total_tokens": 12} if usage else None
    head = {"id": secrets.token_hex(8), "created": 1, "model": "unlisted", "object": "chat.completion"}
    tool = {"index": 0, "id": "call_1", "type": "function", "function": call}
    message = {"role": "assistant", "content": text, "tool_calls": [tool] if call else None}
    reason = "tool_calls" if call else "stop"
    deltas = [{"role": "assistant", "content": part} for part in _split(text)]
    if call:
        first, second = _split(call["arguments"])
        deltas += [{"tool_calls": [{**tool, "function": {**call, "arguments": first}}]}]
        deltas += [{"tool_calls": [{"index": 0, "function": {"arguments": second}}]}]
    if refusal:
        message.update(content=None, refusal=refusal)
        deltas = [{"role": "assistant", "refusal": part} for part in _split(refusal)]
    choices = [*({"delta": delta} for delta in deltas), {"delta": {}, "finish_reason": reason}]
    events = [{**head, "object": "chat.completion.chunk", "choices": [{"index": 0, **choice}]} for choice in choices]
    events[-1]["usage"] = counts
    return {**head, "choices": [{"index": 0, "message": message, "finish_reason": reason}], "usage": counts}, events


def _build_responses(text, call, refusal):
    part = {"type": "output_text", "text": text, "annotations": []}
    part = {"type": "refusal", "refusal": refusal} if refusal else part
    output = [{"type": "message", "id": "m", "role": "assistant", "status": "completed", "content": [part]}]
    output += [{"type": "function_call", "id": "f", "call_id": "call_1", **call}] if call else []
    usage = {"input_tokens": 9, "output_tokens": 3, "total_tokens": 12}
    head = {"id": secrets.token_hex(8), "created_at": 1, "model": "unlisted", "object": "response"}
    response = {**head, "status": "completed", "output": output, "usage": usage}
    events = [{"type": "response.created", "response": {**head, "status": "in_progress", "output": []}}]
    for index, item in enumerate(output):
        is_call, place = item["type"] == "function_call", {"item_id": item["id"], "output_index": index}
        kind, delta = ("function_call_arguments", call["arguments"]) if is_call else (part["type"], refusal or text)
        empty = {**item, "arguments": ""} if is_call else {**item, "content": []}
        events += [
            {"type": "response.output_item.added", "output_index": index, "item": empty},
            {"type": f"response.{kind}.delta", **place, "content_index": 0, "delta": delta},
            {"type": "response.output_item.done", "output_index": index, "item": item},
        ]
    return response, [*events, {"type": "response.completed", "response": response}]


def _build_gemini(text):
    candidate = {"index": 0, "finishReason": "STOP", "content": {"role": "model", "parts": [{"text": text}]}}
    usage = {"promptTokenCount": 9, "candidatesTokenCount": 3, "totalTokenCount": 12}
    response = {"responseId": secrets.token_hex(8), "candidates": [candidate], "usageMetadata": usage}
    return response, [response]


def _build_messages(text, call):
    head = {"id": secrets.token_hex(8), "type": "message", "role": "assistant", "model": "claude-unlisted"}
    usage, reason = {"input_tokens": 9, "output_tokens": 3}, "tool_use" if call else "end_turn"
    blocks = [({"type": "text", "text": ""}, "text_delta", "text", text)] if text else []
    content = [{"type": "text", "text": text}] if text else []
    if call:
        block = {"type": "tool_use", "id": "toolu_1", "name": call["name"], "input": {}}
        blocks.append((block, "input_json_delta", "partial_json", call["arguments"]))
        content.append({**block, "input": {"text": call["arguments"]}})
    events = [{"type": "message_start", "message": {**head, "content": [], "usage": usage}}]
    for index, (block, kind, field, value) in enumerate(blocks):
        events += [{"type": "content_block_start", "index": index, "content_block": block}]
        events += [
            {"type": "content_block_delta", "index": index, "delta": {"type": kind, field: part}}
            for part in _split(value)
        ]
        events += [{"type": "content_block_stop", "index": index}]
    events += [{"type": "message_delta", "delta": {"stop_reason": reason}, "usage": usage}, {"type": "message_stop"}]
    return {**head, "content": content, "stop_reason": reason, "usage": usage}, events


def answer_with(text="", call=None, usage=True, error_event=None, refusal=None):
    """Returns a script for the rig. With `error_event`, a stream has that error in place of its last event."""

    def respond(path, body):
        if path.endswith("/messages"):
            response, events = _build_messages(text, call)
        elif path.endswith("/completions"):
            response, events = _build_chat(text, call, usage, refusal)
        elif path.endswith("/responses"):
            response, events = _build_responses(text, call, refusal)
        else:
            response, events = _build_gemini(text)
        if not (body.get("stream") or ":streamGenerateContent" in path):
            return [response]
        if error_event:
            error = {"type": "api_error", "code": "server_error", "message": error_event}
            events[-1] = {"error": error} if path.endswith("/completions") else {"type": "error", "error": error}
        names = [f"event: {event['type']}\n" if "type" in event else "" for event in events]
        content = "".join(f"{name}data: {json.dumps(event)}\n\n" for name, event in zip(names, events))
        return content + ("data: [DONE]\n\n" if path.endswith("/completions") else ""), "text/event-stream"

    return respond


def fail_with(status, message):
    return lambda path, body: ({"error": {"type": "api_error", "message": message}}, "application/json", status)
