"""Delivers rows to the node in batches."""

from __future__ import annotations

import threading
import time

import httpx

from .diagnostics import INVALID_REQUEST_STATUSES, explain_error, explain_status, log
from .settings import KEEP_ALIVE_S, Settings
from .values import Json, encode_json

ROWS_PER_BATCH = 500
MAX_QUEUED_ROWS = 100_000
BATCH_DELAY_S = 0.2
RETRY_DELAYS_S = (0.5, 1.0, 2.0, 5.0, 10.0)
SHUTDOWN_TIMEOUT_S = 5.0


class Sender:
    """Delivers rows from its own thread, because LiteLLM emits some log events on short-lived event loops.

    A row leaves the queue only after the node has accepted it, or has rejected it for good.
    """

    def __init__(self, settings: Settings, path: str, noun: str) -> None:
        self._settings = settings
        self._path = path
        # What log messages call the rows.
        self._noun = noun
        self._rows: list[bytes] = []
        self._changed = threading.Condition()
        self._wake = threading.Event()
        self._thread: threading.Thread | None = None
        self._is_full = False

    def add(self, row: Json, is_urgent: bool = False) -> None:
        encoded = encode_json(row)
        with self._changed:
            if len(self._rows) >= MAX_QUEUED_ROWS:
                if not self._is_full:
                    log.warning("the queue is full (%d rows): new %s are dropped", MAX_QUEUED_ROWS, self._noun)
                self._is_full = True
                return
            self._rows.append(encoded)
            if is_urgent:
                self._wake.set()
            # The thread starts on first use, because threads do not survive the fork of a gunicorn worker.
            if self._thread is None or not self._thread.is_alive():
                self._thread = threading.Thread(target=self._run, name=f"secagg-{self._noun}", daemon=True)
                self._thread.start()
            self._changed.notify_all()

    def flush(self) -> None:
        """Blocks until the queue is empty or the shutdown timeout expires."""
        with self._changed:
            self._wake.set()
            if not self._changed.wait_for(lambda: not self._rows, SHUTDOWN_TIMEOUT_S):
                message = "%d %s are lost: the router-node did not accept them before shutdown"
                log.warning(message, len(self._rows), self._noun)
                self._rows.clear()

    def _run(self) -> None:
        failures = 0
        limits = httpx.Limits(keepalive_expiry=KEEP_ALIVE_S)
        with httpx.Client(headers=self._settings.headers, limits=limits, timeout=30, trust_env=False) as client:
            while True:
                with self._changed:
                    self._changed.wait_for(lambda: self._rows)
                    has_backlog = len(self._rows) >= ROWS_PER_BATCH
                if not has_backlog:
                    self._wake.wait(BATCH_DELAY_S)
                with self._changed:
                    self._wake.clear()
                    batch = self._rows[:ROWS_PER_BATCH]
                problem = self._post(client, batch)
                if problem is not None:
                    if failures == 0:
                        log.warning("the router-node is not accepting %s: they are queued. %s", self._noun, problem)
                    time.sleep(RETRY_DELAYS_S[min(failures, len(RETRY_DELAYS_S) - 1)])
                    failures += 1
                    continue
                if failures:
                    log.warning("the router-node is accepting %s again", self._noun)
                failures = 0
                with self._changed:
                    del self._rows[: len(batch)]
                    self._is_full = False
                    self._changed.notify_all()

    def _post(self, client: httpx.Client, batch: list[bytes]) -> str | None:
        """Returns a description of the problem if the batch has to be sent again."""
        try:
            response = client.post(f"{self._settings.url}{self._path}", content=b"[%s]" % b",".join(batch))
        except Exception as error:
            return explain_error(error, self._settings)
        status = response.status_code
        if status == 413 and len(batch) > 1:
            middle = len(batch) // 2
            return self._post(client, batch[:middle]) or self._post(client, batch[middle:])
        # The operator can fix a token, a URL or a proxy, but the node will never accept a batch that it cannot parse.
        if status in INVALID_REQUEST_STATUSES:
            log.warning("%d %s are lost: the router-node rejected them with status %d", len(batch), self._noun, status)
            return None
        return None if response.is_success else explain_status(status, self._settings)
