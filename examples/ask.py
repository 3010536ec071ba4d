"""Makes one instrumented model call. Replace the client and the instrumentation with your own.

pip install openai opentelemetry-sdk opentelemetry-exporter-otlp-proto-http opentelemetry-instrumentation-genai-openai
secagg check-source -- python ask.py
"""

import os

from openai import OpenAI
from opentelemetry import trace
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.instrumentation.genai.openai import OpenAIInstrumentor
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor

# The node needs the answer to detect an empty one. This also records the prompt, for every exporter that you add.
os.environ.setdefault("OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT", "SPAN_ONLY")

# The exporter and the client read their URLs from the variables that the check sets.
provider = TracerProvider()
provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter()))
trace.set_tracer_provider(provider)
OpenAIInstrumentor().instrument()

# The check shortens this timeout when its provider does not respond.
client = OpenAI(timeout=float(os.environ["CHECK_SOURCE_TIMEOUT_S"]))

try:
    messages = [{"role": "user", "content": "What is the capital of France?"}]
    response = client.chat.completions.create(model="gpt-4o-mini", messages=messages)
    print(response.choices[0].message.content)
finally:
    # Flush the span even if the call fails, or the check interrupts it to test a cancellation.
    provider.shutdown()
