"""Sends problems to POST /v1/warnings, so that the node's status and `secagg doctor` show them."""

from __future__ import annotations

import math
import threading
import time
from contextlib import suppress

import httpx

from .settings import Settings
from .values import Json, encode_json

PROBLEM_INTERVAL_S = 60.0
MAX_DETAILS_LENGTH = 400


class ProblemReporter:
    """Sends a new kind of problem immediately, and then its count once a minute."""

    def __init__(self) -> None:
        self.settings: Settings | None = None
        self._lock = threading.Lock()
        self._wake = threading.Event()
        self._thread: threading.Thread | None = None
        self._pending: dict[str, Json] = {}
        # Problems that last until the proxy restarts.
        self._permanent: dict[str, Json] = {}
        self._last_seen_at: dict[str, float] = {}

    def add(self, code: str, detail: str, action: str, is_permanent: bool = False) -> None:
        """The texts may name settings and models, but must not contain values, keys or prompts."""
        with self._lock:
            entry = self._pending.setdefault(code, {"code": code, "detail": detail, "action": action, "count": 0})
            entry["count"] += 1
            if detail not in entry["detail"] and len(entry["detail"]) < MAX_DETAILS_LENGTH:
                entry["detail"] += f"; {detail}"
            if is_permanent:
                self._permanent[code] = {**entry, "count": 1}
            now = time.monotonic()
            if now - self._last_seen_at.get(code, -math.inf) > PROBLEM_INTERVAL_S:
                self._wake.set()
            self._last_seen_at[code] = now
            if self.settings and (self._thread is None or not self._thread.is_alive()):
                self._thread = threading.Thread(target=self._run, args=[self.settings], daemon=True)
                self._thread.start()

    def take(self) -> list[Json]:
        """Returns the problems since the last call."""
        with self._lock:
            self._wake.clear()
            pending, self._pending = self._pending, {}
            return list({**self._permanent, **pending}.values())

    def _run(self, settings: Settings) -> None:
        while True:
            warnings = self.take()
            # The proxy's log has the same problems.
            with suppress(Exception):
                if warnings:
                    content = encode_json({"client": "litellm", "warnings": warnings})
                    httpx.post(
                        f"{settings.url}/v1/warnings", content=content, headers=settings.headers, trust_env=False
                    )
            self._wake.wait(PROBLEM_INTERVAL_S)


problems = ProblemReporter()
