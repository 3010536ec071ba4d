import pytest

from secagg_hook.judge_call import CALL_HEADERS
from secagg_hook.overrides import is_caller_timeout
from secagg_hook.rows import describe_error

FIRST_OUTPUT = describe_error("408", "Timeout", "litellm.Timeout: No model output within stream_ttft_timeout=2.0s")
TIMEOUT = describe_error("408", "Timeout", "litellm.Timeout: APITimeoutError - Request timed out.")


@pytest.mark.parametrize(
    ("sent", "error"),
    [
        ({"body": {"timeout": 3}}, TIMEOUT),
        ({"headers": {"x-litellm-timeout": "3"}}, TIMEOUT),
        ({"body": {"stream_ttft_timeout": 2}}, FIRST_OUTPUT),
    ],
)
def test_recognises_a_timeout_that_the_caller_set(sent, error):
    assert is_caller_timeout({"proxy_server_request": sent}, error)


@pytest.mark.parametrize(
    ("body", "error"),
    [
        ({}, FIRST_OUTPUT),
        ({"timeout": 600}, FIRST_OUTPUT),
        ({"stream_ttft_timeout": 600}, TIMEOUT),
        ({"timeout": 600}, describe_error(408, "AttemptTimeout", "large sent no answer within 5 s")),
    ],
)
def test_timeout_of_the_operator_remains_a_failure(body, error):
    assert not is_caller_timeout({"proxy_server_request": {"body": body}}, error)


@pytest.mark.parametrize("name", [b"timeout", b"stream-timeout", b"total-timeout"])
def test_judge_does_not_inherit_a_timeout_header(name):
    assert CALL_HEADERS.match(b"x-litellm-" + name)
