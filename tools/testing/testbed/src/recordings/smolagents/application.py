"""Runs smolagents with only its own tracer."""

from driver import start_tracing
from smolagents_model import serve_model

tracing = start_tracing()
serve_model(tracing.force_flush)
