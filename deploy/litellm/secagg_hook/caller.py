"""Describes an authenticated request for `best`."""

from __future__ import annotations

import re
from typing import Any

from starlette.requests import Request

from .needs import Needs
from .values import Json, as_list, as_object, compute_digest, decode_object

KEY_HASH = re.compile("[0-9a-f]{64}")


def identify_caller(key_hash: Any, user_id: Any, team_id: Any) -> str | None:
    """Returns a hash of the key, or else of the user or team. A custom login may leave the key unhashed.

    The node computes the same value from LiteLLM's log and spans, in order to link them to the hook's rows.
    """
    if isinstance(key_hash, str) and KEY_HASH.fullmatch(key_hash):
        return key_hash
    known = [(kind, value) for kind, value in (("key", key_hash), ("user", user_id), ("team", team_id)) if value]
    return compute_digest(*known[0]) if known else None


class Caller:
    """An authenticated request for `best`."""

    def __init__(self, request: Request, body: Json, key: Any) -> None:
        self.body = body
        self.headers = request.headers
        # LiteLLM's UserAPIKeyAuth.
        self.key = key
        self.id = identify_caller(key.api_key, key.user_id, key.team_id)
        path = request.scope["path"]
        self.needs = Needs(body, is_chat=path.endswith("/chat/completions"))
        # On the other routes, `metadata` belongs to the provider.
        names = ["metadata", "litellm_metadata"] if path.endswith("/completions") else ["litellm_metadata"]
        sources = [*map(body.get, names), key.metadata, key.team_metadata, getattr(key, "project_metadata", None)]
        self._metadata = [as_object(source) for source in sources]
        # As in LiteLLM, top-level tags and the header replace the tags in the metadata.
        tags = body.get("tags")
        if not isinstance(tags, list) and "x-litellm-tags" in self.headers:
            tags = [tag.strip() for tag in self.headers["x-litellm-tags"].split(",")]
        if not isinstance(tags, list):
            tags = [tag for source in self._metadata for tag in as_list(source.get("tags"))]
        self.tags = [tag for tag in tags if isinstance(tag, str)]

    def find_named_task(self) -> str | None:
        header = decode_object(self.headers.get("x-litellm-spend-logs-metadata", "{}").encode())
        fields = [header, *(as_object(source.get("spend_logs_metadata")) for source in self._metadata)]
        names = [tag[len("task:") :] for tag in self.tags if tag.startswith("task:")] + [f.get("task") for f in fields]
        return next((name.strip() for name in names if isinstance(name, str) and name.strip()), None)
