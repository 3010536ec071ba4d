"""Runs DSPy with only its own tracer."""

from driver import start_tracing
from dspy_program import serve_program

tracing = start_tracing()
serve_program(tracing.force_flush)
