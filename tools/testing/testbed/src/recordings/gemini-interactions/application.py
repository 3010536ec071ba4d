"""Calls Gemini's Interactions API with OpenTelemetry's instrumentation for Google's SDK."""

from driver import CLOUD_URL, TIMEOUT_S, read_stream, serve, start_tracing
from google import genai
from opentelemetry.instrumentation.google_genai import GoogleGenAiSdkInstrumentor

tracing = start_tracing()
# The instrumentation declares support only up to version 2 of the SDK.
GoogleGenAiSdkInstrumentor().instrument(skip_dep_check=True)
options = {"base_url": CLOUD_URL, "timeout": int(TIMEOUT_S * 1000), "retry_options": {"attempts": 1}}
client = genai.Client(vertexai=False, api_key="none", http_options=options)


def has_text(event):
    return event.event_type == "step.delta"


async def make_call(call):
    request = {"model": call["model"], "input": call["prompt"]}
    if not call.get("stream"):
        await client.aio.interactions.create(**request)
    elif "stop" in call:
        async with await client.aio.interactions.create(**request, stream=True) as events:
            await read_stream(events, has_text, call)
    else:
        # With these versions, closing a stream raises a RecursionError, even after its last event.
        await read_stream(await client.aio.interactions.create(**request, stream=True), has_text, call)


serve(make_call, tracing.force_flush)
