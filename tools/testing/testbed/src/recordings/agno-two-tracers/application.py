"""Runs Agno with its own tracer and that of OpenAI's SDK."""

from agno_agent import serve_agent
from driver import start_tracing
from openinference.instrumentation.openai import OpenAIInstrumentor

tracing = start_tracing()
OpenAIInstrumentor().instrument()
serve_agent(tracing.force_flush)
