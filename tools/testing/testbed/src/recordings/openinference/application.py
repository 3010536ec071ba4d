"""Calls OpenAI's SDK with OpenInference's instrumentation."""

from driver import OPENAI_URL, TIMEOUT_S, read_stream, serve, start_tracing
from openai import AsyncOpenAI
from openinference.instrumentation.openai import OpenAIInstrumentor

tracing = start_tracing()
OpenAIInstrumentor().instrument()
client = AsyncOpenAI(base_url=OPENAI_URL, api_key="none", max_retries=0, timeout=TIMEOUT_S)


async def make_call(call):
    request = {"model": call["model"], "messages": [{"role": "user", "content": call["prompt"]}]}
    if not call.get("stream"):
        await client.chat.completions.create(**request)
        return
    stream = await client.chat.completions.create(**request, stream=True, stream_options={"include_usage": True})
    async with stream as chunks:
        await read_stream(chunks, lambda chunk: chunk.choices and chunk.choices[0].delta.content, call)


serve(make_call, tracing.force_flush)
