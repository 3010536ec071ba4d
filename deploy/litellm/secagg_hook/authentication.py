"""Looks up the caller's key before the hook selects a model."""

from __future__ import annotations

import functools
import hashlib
import time
from typing import Any

import fastapi
from starlette.requests import Request
from starlette.types import Message, Receive, Scope

from .attempt import replay_body, with_content_length
from .diagnostics import never_fail, report_bug
from .internals import find_internal
from .policies import read_policies
from .values import Json, compute_digest, encode_json

KEY_CACHE_S = 5.0
MAX_CACHED_KEYS = 1000
CREDENTIAL_HEADERS = (
    *(b"authorization", b"api-key", b"x-api-key"),
    *(b"x-goog-api-key", b"ocp-apim-subscription-key", b"x-litellm-api-key"),
)


@functools.cache
def _build_lookup_app(authenticate: Any) -> fastapi.FastAPI:
    """Returns an application that runs LiteLLM's authentication on any path, and stores the key in the scope."""
    app, dependency = fastapi.FastAPI(openapi_url=None), fastapi.Depends(authenticate)

    async def store_key(request: Request, key: Any = dependency) -> None:
        request.scope["secagg_key"] = key

    app.add_api_route("/{secagg_path:path}", store_key, methods=["POST"], response_model=None)
    return app


async def _discard(message: Message) -> None:
    pass


async def _look_up(original: Scope, body: Json, receive: Receive) -> Any:
    # LiteLLM reserves budget for a request that names a model, and this request would never use that reservation.
    content = encode_json({name: value for name, value in body.items() if name != "model"})
    scope = with_content_length(original, content)
    try:
        await _build_lookup_app(find_internal("authenticate"))(scope, replay_body(content, receive), _discard)
    except Exception as error:
        if not any(kind.__name__ in ("ProxyException", "HTTPException") for kind in type(error).__mro__):
            report_bug("look up keys early, which slows routed calls down", error)
    return scope.get("secagg_key")


def _is_cacheable(key: Any, credentials: list[bytes]) -> bool:
    """A custom login may depend on other headers, and an outdated key could miss a policy that is attached to it."""
    hashes = [hashlib.sha256(value.rpartition(b" ")[2]).hexdigest() for value in credentials]
    with never_fail("read policies"):
        return key.api_key in hashes and not read_policies()
    return False


class Authenticator:
    """Caches keys briefly, because authentication is the hook's slowest step.

    The key only guides the selection. LiteLLM authenticates every attempt again.
    """

    def __init__(self) -> None:
        self._keys: dict[str, Any] = {}
        self._expires_at = 0.0

    async def find_key(self, scope: Scope, body: Json, receive: Receive) -> Any:
        """Returns LiteLLM's UserAPIKeyAuth, or None if the lookup fails for any reason."""
        if time.monotonic() > self._expires_at or len(self._keys) >= MAX_CACHED_KEYS:
            self._keys, self._expires_at = {}, time.monotonic() + KEY_CACHE_S
        credentials = [header for header in scope["headers"] if header[0] in CREDENTIAL_HEADERS]
        entry = compute_digest(credentials, scope["path"], body.get("user"))
        if entry in self._keys:
            return self._keys[entry]
        key = await _look_up(scope, body, receive)
        if key is None or _is_cacheable(key, [value for _, value in credentials]):
            self._keys[entry] = key
        return key
