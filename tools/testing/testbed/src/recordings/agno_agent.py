"""Runs an Agno agent on OpenAI's chat API, with OpenInference's instrumentation."""

import logging

from agno.agent import Agent, RunEvent
from agno.models.openai import OpenAIChat
from agno.tools import tool
from driver import OPENAI_URL, TIMEOUT_S, get_time, read_stream, serve
from openinference.instrumentation.agno import AgnoInstrumentor


def create_model(name, retries=0):
    client = {"base_url": OPENAI_URL, "api_key": "none", "max_retries": 0, "timeout": TIMEOUT_S}
    return OpenAIChat(id=name, retries=retries, delay_between_retries=0, **client)


async def make_call(call):
    agent = Agent(
        model=create_model(call["model"], call.get("retries", 0)),
        fallback_models=[create_model(call["fallback"])] if "fallback" in call else None,
        tools=[tool(stop_after_tool_call=True)(get_time)] if "tool" in call else [],
        telemetry=False,
    )
    if call.get("stream"):
        events = agent.arun(call["prompt"], stream=True)
        await read_stream(events, lambda event: event.event == RunEvent.run_content and event.content, call)
    else:
        await agent.arun(call["prompt"])


def serve_agent(flush):
    # Agno logs to the standard output, which carries the replies.
    logging.disable()
    AgnoInstrumentor().instrument()
    serve(make_call, flush, features={"fallback", "retries", "tool"})
