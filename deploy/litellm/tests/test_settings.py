import pytest

from secagg_hook.problems import ProblemReporter
from secagg_hook.settings import Settings


def read(**variables):
    return Settings({f"ROUTER_NODE_{name}": value for name, value in variables.items()})


@pytest.mark.parametrize(
    ("name", "value"),
    [
        *[("URL", url) for url in ("localhost:8500", "http://", "http://node:port", "http://[", "http://node?a=b")],
        *[(name, "often") for name in ("EXPLORATION", "PREFER", "CAN_SCORE")],
        *[(name, "50ms") for name in ("TIMEOUT_MS", "ATTEMPT_TIMEOUT_MS", "FIRST_TOKEN_TIMEOUT_MS")],
        *[("SUCCESS_USD", amount) for amount in ("0,5", "-1", "nan", "inf", "1e7")],
        ("SECOND_USD", "$1"),
        ("JUDGE_DAILY_USD", "$1"),
    ],
)
def test_invalid_value_names_the_variable(name, value):
    with pytest.raises(ValueError, match=f"^invalid ROUTER_NODE_{name}: expected"):
        read(**{name: value})


@pytest.mark.parametrize(("name", "value"), [("TOKEN", "secret\nsecret"), ("URL", "ftp://user:secret@node")])
def test_error_does_not_reveal_a_secret(name, value):
    with pytest.raises(ValueError, match=name) as error:
        read(**{name: value})
    assert "secret" not in str(error.value)


def test_letter_case_and_spaces_are_ignored():
    settings = read(EXPLORATION=" Thompson", PREFER="COST\r", TOKEN="abc\n", MODEL="auto ")
    assert (settings.exploration, settings.prefer, settings.model) == ("thompson", "cost", "auto")
    assert settings.headers["Authorization"] == "Bearer abc"


def test_misspelt_variable_is_reported():
    [message] = read(CANDIDATE="a", SERVICE_HOST="10.0.0.1", SERVICE_PORT="8500", PORT="tcp://10.0.0.1:8500").ignored
    assert message == "ROUTER_NODE_CANDIDATE is not a setting (did you mean ROUTER_NODE_CANDIDATES?)"


@pytest.mark.parametrize("name", ["JUDGE_MODEL", "DAILY_USD", "PORT", "judge", "ANYTHING"])
def test_unknown_variable_is_reported_without_its_value(name):
    [message] = read(**{name: "secret"}, PORT_8500_TCP_ADDR="127.0.0.1", METRICS_SERVICE_PORT_HTTP="80").ignored
    assert message.startswith(f"ROUTER_NODE_{name} is not a setting") and "secret" not in message


def test_setting_of_the_node_is_reported_with_its_real_name():
    assert "set SECAGG_PREVIEW on the node" in read(PREVIEW="true").ignored[0]


def test_problems_are_counted_and_only_permanent_ones_repeat():
    reporter = ProblemReporter()
    reporter.add("invalid_setting", "a is wrong", "fix it", is_permanent=True)
    for _ in range(3):
        reporter.add("ranking_timeout", "too slow", "wait")
    assert [(entry["detail"], entry["count"]) for entry in reporter.take()] == [("a is wrong", 1), ("too slow", 3)]
    assert [entry["code"] for entry in reporter.take()] == ["invalid_setting"]
