"""Runs Agno with only its own tracer."""

from agno_agent import serve_agent
from driver import start_tracing

tracing = start_tracing()
serve_agent(tracing.force_flush)
