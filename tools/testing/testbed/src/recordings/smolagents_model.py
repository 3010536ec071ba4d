"""Calls OpenAI's chat API through a model of smolagents, as its agents do, with OpenInference's instrumentation."""

from driver import OPENAI_URL, TIMEOUT_S, get_time, serve
from openinference.instrumentation.smolagents import SmolagentsInstrumentor
from smolagents import ChatMessage, MessageRole, OpenAIModel, tool


async def make_call(call):
    client = {"max_retries": 0, "timeout": TIMEOUT_S}
    model = OpenAIModel(call["model"], OPENAI_URL, api_key="none", client_kwargs=client, retry="retries" in call)
    # By default, the model waits for minutes between its three attempts.
    model.retryer.wait_seconds = 0.05
    messages = [ChatMessage(MessageRole.USER, [{"type": "text", "text": call["prompt"]}])]
    tools = [tool(get_time)] if "tool" in call else None
    if not call.get("stream"):
        model.generate(messages, tools_to_call_from=tools)
        return
    for delta in model.generate_stream(messages, tools_to_call_from=tools):
        if delta.content and "stop" in call:
            break


def serve_model(flush):
    SmolagentsInstrumentor().instrument()
    # The library has no asynchronous calls.
    serve(make_call, flush, features={"retries", "tool"}, can_cancel=False)
