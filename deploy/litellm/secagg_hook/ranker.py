"""The client for POST /v1/rank."""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress

import aiohttp

from .diagnostics import INVALID_REQUEST_STATUSES, explain_error, log, warn_once
from .problems import problems
from .settings import KEEP_ALIVE_S, Settings
from .values import Json, decode_object, encode_json

# After a failed request, calls use the default model for this long without waiting for the node.
RANK_PAUSE_S = 1.0
# The first request may take longer, because neither the connection nor the node is warm.
FIRST_RANK_TIMEOUT_S = 1.0
CATALOGUE_CACHE_S = 60.0
RANKING_PROBLEMS = {
    "ranking_timeout": (
        "the node did not rank in time, so calls used the default model",
        "raise ROUTER_NODE_TIMEOUT_MS, or give the node more CPU",
    ),
    "ranking_failed": ("the node did not rank, so calls used the default model", "see the proxy's log for the cause"),
}


class Ranker:
    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._session: aiohttp.ClientSession | None = None
        self._paused_until = 0.0
        self._is_unreachable = False
        self._is_warm = False
        self._has_guessed = False
        self._problem = "ranking_failed"
        self._catalogue: list[str] | None = None
        self._catalogue_task: asyncio.Task[None] | None = None
        self._catalogue_expires_at = 0.0

    async def rank(self, request: Json, default: str) -> Json | str:
        """Returns the node's answer, or the code of the problem if there is no valid answer in time."""
        if time.monotonic() < self._paused_until:
            return self._count_problem()
        try:
            answer = await self._post(request)
            if answer is not None and answer["best"] not in request["candidates"]:
                raise ValueError("the node selected a model that is not a candidate")
        except Exception as error:
            self._paused_until = time.monotonic() + RANK_PAUSE_S
            if not self._is_unreachable:
                log.warning(
                    "the router-node is not ranking: calls for %s go to %s until it recovers. %s",
                    self._settings.model,
                    default,
                    explain_error(error, self._settings),
                )
            self._is_unreachable = True
            self._problem = "ranking_timeout" if isinstance(error, asyncio.TimeoutError) else "ranking_failed"
            return self._count_problem()
        finally:
            self._is_warm = True
        if self._is_unreachable:
            log.warning("the router-node is ranking again")
        self._is_unreachable = False
        # The node itself reports the requests that it rejects.
        return "ranking_rejected" if answer is None else answer

    def _count_problem(self) -> str:
        problems.add(self._problem, *RANKING_PROBLEMS[self._problem])
        return self._problem

    def _get_session(self) -> aiohttp.ClientSession:
        if self._session is None:
            # aiohttp needs a fraction of httpx's CPU time per request, and a ranking delays the caller.
            connector = aiohttp.TCPConnector(keepalive_timeout=KEEP_ALIVE_S)
            self._session = aiohttp.ClientSession(headers=self._settings.headers, connector=connector)
        return self._session

    def get_catalogue(self) -> list[str] | None:
        """Returns the fleet's model names, or None before the first request for them has finished. It never waits."""
        if time.monotonic() > self._catalogue_expires_at:
            self._catalogue_expires_at = time.monotonic() + CATALOGUE_CACHE_S
            self._catalogue_task = asyncio.create_task(self._fetch_catalogue())
        return self._catalogue

    async def _fetch_catalogue(self) -> None:
        with suppress(Exception):
            async with self._get_session().get(f"{self._settings.url}/v1/names", allow_redirects=False) as response:
                self._catalogue = [str(name) for name in decode_object(await response.read())["models"]]
        self._catalogue = self._catalogue or []

    async def _post(self, request: Json) -> Json | None:
        settings = self._settings
        seconds = settings.timeout_s if self._is_warm else max(settings.timeout_s, FIRST_RANK_TIMEOUT_S)
        timeout = aiohttp.ClientTimeout(total=seconds)
        async with self._get_session().post(
            f"{settings.url}/v1/rank", data=encode_json(request), timeout=timeout, allow_redirects=False
        ) as response:
            content = await response.read()
        if 200 <= response.status < 300:
            return decode_object(content)
        if response.status not in INVALID_REQUEST_STATUSES:
            raise aiohttp.ClientResponseError(response.request_info, (), status=response.status)
        # One caller's invalid task name must not pause ranking for the other callers.
        warn_once(
            f"the router-node rejected a ranking request with status {response.status}: see its status for the cause"
        )
        return None

    def find_reason(self, answer: Json) -> str:
        """Returns the node's reason, or `guess` if the node has too little evidence about every candidate."""
        reason = str(answer.get("reason", "ranked"))
        ranking = answer.get("ranking") or []
        if reason != "ranked" or not ranking or any(entry["state"] == "usable" for entry in ranking):
            return reason
        if not self._has_guessed:
            log.warning(
                "the router-node is guessing, because it has too little data about %s for the task %s. If the fleet "
                "uses other names for these models, add aliases: `secagg names %s` lists both sets of names",
                ", ".join(entry["model"] for entry in ranking[:5]),
                answer.get("task"),
                self._settings.address,
            )
        self._has_guessed = True
        return "guess"

    async def close(self) -> None:
        if self._session is not None:
            await self._session.close()
