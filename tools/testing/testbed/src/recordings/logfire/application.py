"""Calls OpenAI's SDK with Logfire's instrumentation."""

import os

import logfire
from driver import COLLECTOR_URL
from openai_chat import serve_chat

os.environ["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"] = f"{COLLECTOR_URL}/v1/traces"
logfire.configure(send_to_logfire=False, console=False, metrics=False)
logfire.instrument_openai()
serve_chat(logfire.force_flush)
