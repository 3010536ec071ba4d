"""Explains problems to the operator without revealing secrets."""

from __future__ import annotations

import asyncio
import functools
import logging
from collections.abc import Iterator
from contextlib import contextmanager

import aiohttp
import httpx

from .problems import problems
from .settings import Settings

log = logging.getLogger("secagg_router")
VERSION_ADVICE = "upgrade the hook, or use a version of LiteLLM that docs/features/litellm.md lists"
STATUS_ADVICE = {
    401: "set ROUTER_NODE_TOKEN to the contents of the node's tokenFile",
    403: "add the host of ROUTER_NODE_URL to the node's allowedHosts",
    404: "set ROUTER_NODE_URL to the address of a router-node, without a path",
}
REDIRECT_ADVICE = "set ROUTER_NODE_URL to the node's final address, because the hook follows no redirect"
# Repeating a request with one of these statuses cannot succeed.
INVALID_REQUEST_STATUSES = (400, 413, 422)


@functools.lru_cache(maxsize=256)
def warn_once(message: str) -> None:
    log.warning("%s", message)


def report_problem(code: str, detail: str, action: str, is_permanent: bool = False) -> None:
    """Logs a problem once, and shows it in the node's status for as long as it recurs."""
    warn_once(f"{detail}: {action}")
    problems.add(code, detail, action, is_permanent)


class MissingInternalError(Exception):
    """This version of LiteLLM lacks an undocumented name that the hook uses."""

    def __init__(self, message: str, purpose: str) -> None:
        super().__init__(message)
        self.purpose = purpose


def report_bug(action: str, error: Exception) -> None:
    """Reports an unexpected error. Only errors about LiteLLM's API are quoted, because others may contain secrets."""
    is_missing = isinstance(error, MissingInternalError)
    action = error.purpose if isinstance(error, MissingInternalError) else action
    is_safe = isinstance(error, (ImportError, AttributeError, TypeError))
    cause = str(error) if is_missing else f"{type(error).__name__}: {error}" if is_safe else type(error).__name__
    warn_once(f"secagg_router cannot {action} ({cause}): {VERSION_ADVICE}")
    problems.add("degraded_mode", f"the hook cannot {action}", f"see the proxy's log; {VERSION_ADVICE}", is_missing)


@contextmanager
def never_fail(action: str) -> Iterator[None]:
    """Reports an error instead of letting it fail the caller's request."""
    try:
        yield
    except Exception as error:
        report_bug(action, error)


def explain_status(status: int, settings: Settings) -> str:
    advice = REDIRECT_ADVICE if 300 <= status < 400 else STATUS_ADVICE.get(status, "see the node's log for the cause")
    return f"{settings.address} responded with status {status}: {advice}"


def explain_error(error: Exception, settings: Settings) -> str:
    """Describes a failed request to the node. The error's text is omitted because it may contain credentials."""
    if isinstance(error, aiohttp.ClientResponseError):
        return explain_status(error.status, settings)
    if isinstance(error, (aiohttp.ClientConnectorError, httpx.ConnectError)):
        return f"Cannot connect to {settings.address}: check that the node is running, and check ROUTER_NODE_URL"
    if isinstance(error, asyncio.TimeoutError):
        return f"{settings.address} timed out: if this happens often, raise ROUTER_NODE_TIMEOUT_MS"
    return f"{settings.address} sent no valid response ({type(error).__name__}): check ROUTER_NODE_URL"
