"""Checks the manual's variables with LiteLLM's request spans. A real proxy tests the other format and the log."""

from dataclasses import replace

from litellm.integrations.opentelemetry import OpenTelemetry, OpenTelemetryConfig
from recipes import read_span_recipe
from scripted_node import start_node


def test_request_spans_reach_the_node_with_its_token(monkeypatch):
    # The logger would otherwise attach itself to the proxy that other tests share.
    monkeypatch.setattr(OpenTelemetry, "_init_otel_logger_on_litellm_proxy", lambda self: None)
    with start_node(200) as node:
        for name, value in read_span_recipe(node.url, "secret").items():
            monkeypatch.setenv(name.replace("LITELLM_OTEL_V2", "USE_OTEL_LITELLM_REQUEST_SPAN"), value)
        logger = OpenTelemetry(replace(OpenTelemetryConfig.from_env(), skip_set_global=True))
        logger.tracer.start_span("litellm_request").end()
        logger.tracer.span_processor.shutdown()
        assert [(request.path, request.token) for request in node.requests] == [("/v1/traces", "Bearer secret")]
