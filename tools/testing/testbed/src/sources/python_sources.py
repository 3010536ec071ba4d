"""Calls the mock providers with their official SDKs. Each source loads its own SDK and instrumentation."""

import asyncio
import contextlib

DEFAULT_TIMEOUT_MS = 600_000


async def read_stream(stream, has_text, stop):
    """Reads the stream that an asynchronous context manager provides, and stops it as the call specifies."""

    async def relay():
        async with stream as chunks:
            async for chunk in chunks:
                if not has_text(chunk):
                    continue
                if stop == "leave":
                    break
                if stop == "cancel":
                    asyncio.current_task().cancel()
                yield chunk

    async with contextlib.aclosing(relay()) as relayed:
        async for _ in relayed:
            if stop == "relay":
                break


class ChatSource:
    """OpenAI's and Anthropic's SDKs accept the same options and nearly the same request."""

    async def make_call(self, call):
        timeout = call.get("timeoutMs", DEFAULT_TIMEOUT_MS) / 1000
        client = self.client.with_options(max_retries=call.get("retries", 0), timeout=timeout)
        messages = [{"role": "user", "content": call["prompt"]}]
        response = await self.send(client, model=call["model"], messages=messages, stream=call.get("stream", False))
        if call.get("stream"):
            await read_stream(response, self.has_text, call.get("stop"))


class OpenAISource(ChatSource):
    def __init__(self, script):
        import httpx2
        from openai import APIError, AsyncOpenAI
        from opentelemetry.instrumentation.genai.openai import OpenAIInstrumentor

        self.errors = (APIError, httpx2.HTTPError)
        self.instrumentor = OpenAIInstrumentor()
        self.instrumentor.instrument()
        self.client = AsyncOpenAI(base_url=f"{script['providerUrl']}/v1", api_key="none")

    def send(self, client, **request):
        return client.chat.completions.create(**request)

    def has_text(self, chunk):
        return chunk.choices[0].delta.content


class AnthropicSource(ChatSource):
    def __init__(self, script, is_instrumented=True):
        import httpx2
        from anthropic import APIError, AsyncAnthropic
        from opentelemetry.instrumentation.genai.anthropic import AnthropicInstrumentor

        self.errors = (APIError, httpx2.HTTPError)
        self.instrumentor = AnthropicInstrumentor() if is_instrumented else None
        if self.instrumentor:
            self.instrumentor.instrument()
        self.client = AsyncAnthropic(base_url=script["providerUrl"], api_key="none")

    def send(self, client, **request):
        return client.messages.create(**request, max_tokens=1000)

    def has_text(self, chunk):
        return chunk.type == "content_block_delta"


class GeminiSource:
    def __init__(self, script):
        import httpx2
        from google import genai
        from opentelemetry.instrumentation.google_genai import GoogleGenAiSdkInstrumentor

        self.errors = (genai.errors.APIError, httpx2.HTTPError)
        self.instrumentor = GoogleGenAiSdkInstrumentor()
        # The instrumentation declares support only up to version 2 of the SDK, but the node needs the latest codes.
        self.instrumentor.instrument(skip_dep_check=True)
        self.client = genai.Client(vertexai=False, api_key="none", http_options={"base_url": script["cloudUrl"]})

    async def make_call(self, call):
        config = {"http_options": {"timeout": call.get("timeoutMs", DEFAULT_TIMEOUT_MS)}}
        request = {"model": call["model"], "contents": call["prompt"], "config": config}
        if call.get("stream"):
            stream = await self.client.aio.models.generate_content_stream(**request)
            await read_stream(contextlib.aclosing(stream), lambda chunk: chunk.text, call.get("stop"))
        else:
            await self.client.aio.models.generate_content(**request)


class BedrockSource:
    def __init__(self, script):
        import boto3
        from botocore.config import Config
        from botocore.exceptions import BotoCoreError, ClientError
        from opentelemetry.instrumentation.genai.bedrock import BedrockInstrumentor

        self.errors = (BotoCoreError, ClientError)
        self.instrumentor = BedrockInstrumentor()
        self.instrumentor.instrument()
        session = boto3.Session(aws_access_key_id="none", aws_secret_access_key="none")
        # The timeout is a setting of the client.
        self.clients = {
            timeout_ms: session.client(
                "bedrock-runtime",
                region_name="us-east-1",
                endpoint_url=script["cloudUrl"],
                config=Config(read_timeout=timeout_ms / 1000, retries={"total_max_attempts": 1}),
            )
            for timeout_ms in {call.get("timeoutMs", DEFAULT_TIMEOUT_MS) for call in script["calls"]}
        }

    async def make_call(self, call):
        await asyncio.to_thread(self.converse, call)

    def converse(self, call):
        client = self.clients[call.get("timeoutMs", DEFAULT_TIMEOUT_MS)]
        request = {"modelId": call["model"], "messages": [{"role": "user", "content": [{"text": call["prompt"]}]}]}
        if not call.get("stream"):
            client.converse(**request)
            return
        with contextlib.closing(client.converse_stream(**request)["stream"]) as events:
            for event in events:
                if call.get("stop") and "contentBlockDelta" in event:
                    break


SOURCES = {
    "python-openai": OpenAISource,
    "python-anthropic": AnthropicSource,
    "anthropic-sdk": lambda script: AnthropicSource(script, is_instrumented=False),
    "python-gemini": GeminiSource,
    "python-bedrock": BedrockSource,
}
