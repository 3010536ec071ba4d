"""Checks which responses acknowledge a report, and that the hook follows no redirect."""

import asyncio
import sys

import pytest
from scripted_node import start_node

from secagg_hook.ranker import Ranker
from secagg_hook.sender import Sender
from secagg_hook.settings import Settings

REDIRECTS = [301, 302, 303, 307, 308]


def deliver(monkeypatch, *statuses):
    """Sends one row, and returns the requests that the node has received."""
    module = sys.modules[Sender.__module__]
    monkeypatch.setattr(module, "RETRY_DELAYS_S", (0,))
    monkeypatch.setattr(module, "SHUTDOWN_TIMEOUT_S", 120)
    with start_node(*statuses) as node:
        sender = Sender(Settings({"ROUTER_NODE_URL": node.url}), "/reports", "reports")
        sender.add({"id": 1}, is_urgent=True)
        sender.flush()
        return [(request.path, request.body) for request in node.requests]


@pytest.mark.parametrize("status", [*REDIRECTS, 304, 401, 405, 407, 421, 503])
def test_retains_a_row_until_the_status_is_2xx(monkeypatch, caplog, status):
    assert deliver(monkeypatch, status, 202) == [("/reports", b'[{"id":1}]')] * 2
    assert f"responded with status {status}" in caplog.text


@pytest.mark.parametrize("status", [400, 413, 422])
def test_logs_the_loss_of_an_invalid_row(monkeypatch, caplog, status):
    assert len(deliver(monkeypatch, status, 202)) == 1
    assert "1 reports are lost" in caplog.text


@pytest.mark.parametrize("status", REDIRECTS)
def test_sends_no_ranking_request_to_the_target_of_a_redirect(caplog, status):
    async def call(ranker):
        answer = await ranker.rank({"candidates": ["small"]}, "small")
        await ranker._fetch_catalogue()
        await ranker.close()
        return answer

    with start_node(status) as node:
        settings = Settings({"ROUTER_NODE_URL": node.url, "ROUTER_NODE_TIMEOUT_MS": "120000"})
        ranker = Ranker(settings)
        # The problem would otherwise reach the mock node that other tests share.
        ranker._count_problem = lambda: ranker._problem
        assert asyncio.run(call(ranker)) == "ranking_failed"
        assert [request.path for request in node.requests] == ["/v1/rank", "/v1/names"]
    assert "the hook follows no redirect" in caplog.text
