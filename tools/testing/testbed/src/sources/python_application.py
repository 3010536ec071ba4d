"""Makes the calls of a Script (calls.ts) with a provider's SDK, and exports the spans with the default settings.

python python_application.py openai|anthropic|anthropic-sdk < script.json
"""

import asyncio
import contextlib
import json
import sys
import time

import httpx2
from opentelemetry import trace
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor

source, script = sys.argv[1], json.load(sys.stdin)
exporter = OTLPSpanExporter(timeout=60)
tracing = TracerProvider()
tracing.add_span_processor(BatchSpanProcessor(exporter, max_queue_size=100_000))
trace.set_tracer_provider(tracing)

if source == "openai":
    from openai import APIError, AsyncOpenAI
    from opentelemetry.instrumentation.genai.openai import OpenAIInstrumentor

    OpenAIInstrumentor().instrument()
    client = AsyncOpenAI(base_url=f"{script['providerUrl']}/v1", api_key="none")
else:
    from anthropic import APIError, AsyncAnthropic
    from opentelemetry.instrumentation.genai.anthropic import AnthropicInstrumentor

    if source == "anthropic":
        AnthropicInstrumentor().instrument()
    client = AsyncAnthropic(base_url=script["providerUrl"], api_key="none")


async def send_request(call):
    sdk = client.with_options(max_retries=call.get("retries", 0), timeout=call.get("timeoutMs", 600_000) / 1000)
    messages = [{"role": "user", "content": call["prompt"]}]
    request = {"model": call["model"], "messages": messages, "stream": call.get("stream", False)}
    if source == "openai":
        return await sdk.chat.completions.create(**request)
    return await sdk.messages.create(**request, max_tokens=1000)


def has_text(chunk):
    return chunk.choices[0].delta.content if source == "openai" else chunk.type == "content_block_delta"


async def relay_stream(stream, stop):
    async with stream:
        async for chunk in stream:
            if not has_text(chunk):
                continue
            if stop == "leave":
                break
            if stop == "cancel":
                asyncio.current_task().cancel()
            yield chunk


async def make_call(call):
    response = await send_request(call)
    if call.get("stream"):
        async with contextlib.aclosing(relay_stream(response, call.get("stop"))) as chunks:
            async for _ in chunks:
                if call.get("stop") == "relay":
                    break


async def work(queue):
    for call in queue:
        start = time.monotonic()
        # Like a web framework's span, this one is the parent of separate calls.
        with tracing.get_tracer("application").start_as_current_span("request"):
            for _ in range(call.get("steps", 1)):
                with contextlib.suppress(APIError, httpx2.HTTPError, asyncio.CancelledError):
                    await asyncio.create_task(make_call(call))
        call["durationMs"] = 1000 * (time.monotonic() - start)


async def main():
    queue = iter(script["calls"])
    await asyncio.gather(*(work(queue) for _ in range(script["concurrency"])))


asyncio.run(main())
tracing.shutdown()
json.dump([call["durationMs"] for call in script["calls"]], sys.stdout)
