"""The hook's settings, which come from environment variables."""

from __future__ import annotations

import difflib
import math
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from urllib.parse import urlsplit

from .values import parse_amount

PREFIX = "ROUTER_NODE_"
# The node closes idle connections. Closing them earlier here avoids sending a request on a dying connection.
KEEP_ALIVE_S = 2
PREFERENCES = ("quality", "balanced", "cost")
EXPLORATIONS = ("thompson", "mean", "upper_bound")
BOOLEANS = {"true": True, "1": True, "yes": True, "false": False, "0": False, "no": False}
# The limit of the node's API.
MAX_USD = 10**6
# Kubernetes defines these variables for every service whose name starts with router-node.
SERVICE_LINK = re.compile(r"\w+_(SERVICE_HOST=|SERVICE_PORT\w*=|PORT_\d+_(TCP|UDP|SCTP)\w*=|PORT=(tcp|udp|sctp)://)")
# Settings of the node that are easily mistaken for settings of the hook.
NODE_SETTINGS = ("PREVIEW", "MAX_COST_RATIO", "SCORED_SHARE")


def _is_http_url(url: str) -> bool:
    with suppress(ValueError):
        parts = urlsplit(url)
        is_plain = not (parts.query or parts.fragment) and parts.port != 0
        return parts.scheme in ("http", "https") and bool(parts.hostname) and is_plain
    return False


class Settings:
    """The ROUTER_NODE_* environment variables. Raises a ValueError that names the variable if one is invalid."""

    def __init__(self, environment: Mapping[str, str] = os.environ) -> None:
        self._environment = environment
        self._known: list[str] = []
        self._read_connection()
        self.model = self._read("MODEL", "best")
        self.candidates = [name.strip() for name in self._read("CANDIDATES").split(",") if name.strip()]
        self.prefer = self._read_option("PREFER", PREFERENCES, "balanced")
        self.success_usd = self._read_usd("SUCCESS_USD", "0")
        self.second_usd = self._read_usd("SECOND_USD", "0")
        # Without this field, the node explores only on requests that will be scored.
        self.exploration = self._read_option("EXPLORATION", EXPLORATIONS, "thompson" if self.success_usd else "")
        self.timeout_s = self._read_seconds("TIMEOUT_MS", "50")
        self.attempt_timeout_s = self._read_seconds("ATTEMPT_TIMEOUT_MS", "0")
        self.first_token_timeout_s = self._read_seconds("FIRST_TOKEN_TIMEOUT_MS", "0")
        self.judge = self._read("JUDGE")
        self.judge_daily_usd = self._read_usd("JUDGE_DAILY_USD", "1")
        self.judge_spend_file = os.path.expanduser(
            self._read("JUDGE_SPEND_FILE", "~/.local/state/secagg/judge-spend.db")
        )
        can_score = self._read_option("CAN_SCORE", (*BOOLEANS, "header"), "false")
        self.can_score = BOOLEANS.get(can_score, False)
        self.may_replace_judge = not self.judge or self.can_score or can_score == "header"
        # Descriptions of the variables that have no effect.
        self.ignored = self._list_unknown_variables()
        if self.second_usd and not self.success_usd:
            self.ignored.append(f"{PREFIX}SECOND_USD has no effect without {PREFIX}SUCCESS_USD")

    def _read_connection(self) -> None:
        """The errors omit the values, because both may contain a secret."""
        self.url = self._read("URL", "http://127.0.0.1:8500").rstrip("/")
        token = self._read("TOKEN")
        if not _is_http_url(self.url):
            raise ValueError(f"invalid {PREFIX}URL: expected a URL such as http://127.0.0.1:8500")
        if not (token.isascii() and token.isprintable()):
            raise ValueError(f"invalid {PREFIX}TOKEN: expected one line of ASCII characters")
        parts = urlsplit(self.url)
        # The URL without credentials, for log messages.
        self.address = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"
        self.headers = {"Content-Type": "application/json"}
        if token and "@" not in parts.netloc:
            self.headers["Authorization"] = f"Bearer {token}"

    def _read(self, name: str, default: str = "") -> str:
        self._known.append(name)
        return self._environment.get(PREFIX + name, "").strip() or default

    def _read_option(self, name: str, options: tuple[str, ...], default: str) -> str:
        value = self._read(name, default)
        if value.lower() not in (*options, default):
            raise ValueError(f"invalid {PREFIX}{name}: expected one of {', '.join(options)}, got {value!r}")
        return value.lower()

    def _read_amount(self, name: str, default: str, expected: str, limit: float) -> float:
        value = self._read(name, default)
        amount = parse_amount(value)
        if amount is None or amount > limit:
            raise ValueError(f"invalid {PREFIX}{name}: expected {expected}, got {value!r}")
        return amount

    def _read_usd(self, name: str, default: str) -> float:
        return self._read_amount(name, default, "a number of US dollars, such as 2.50", MAX_USD)

    def _read_seconds(self, name: str, default: str) -> float:
        return self._read_amount(name, default, "a number of milliseconds, such as 5000", math.inf) / 1000

    def _list_unknown_variables(self) -> list[str]:
        return [
            f"{name} is not a setting{self._suggest(name.upper().removeprefix(PREFIX))}"
            for name, value in self._environment.items()
            if name.upper().startswith(PREFIX)
            and name.removeprefix(PREFIX) not in self._known
            and not SERVICE_LINK.match(f"{name}={value}")
        ]

    def _suggest(self, name: str) -> str:
        if name in NODE_SETTINGS:
            return f" of the hook (set SECAGG_{name} on the node)"
        matches = difflib.get_close_matches(name, self._known, n=1, cutoff=0.7)
        return f" (did you mean {PREFIX}{matches[0]}?)" if matches else ""
