"""Runs DSPy with its own tracer and that of OpenAI's SDK."""

from driver import start_tracing
from dspy_program import serve_program
from openinference.instrumentation.openai import OpenAIInstrumentor

tracing = start_tracing()
OpenAIInstrumentor().instrument()
serve_program(tracing.force_flush)
