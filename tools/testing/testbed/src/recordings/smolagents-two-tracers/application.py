"""Runs smolagents with its own tracer and that of OpenAI's SDK."""

from driver import start_tracing
from openinference.instrumentation.openai import OpenAIInstrumentor
from smolagents_model import serve_model

tracing = start_tracing()
OpenAIInstrumentor().instrument()
serve_model(tracing.force_flush)
