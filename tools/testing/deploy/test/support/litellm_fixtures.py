"""Guardrails and virtual keys for the tests of deploy/litellm.

LiteLLM's authentication reads keys, teams and users from PostgreSQL through its own native client. Its management API
and its spend records use Prisma, whose engines no package registry serves. Prisma is therefore a mock, and this module
applies LiteLLM's migrations and inserts the rows with SQL.
"""

import json
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, patch

import litellm
import litellm_proxy_extras
import psycopg
from fastapi import HTTPException
from litellm.integrations.custom_guardrail import CustomGuardrail
from litellm.integrations.custom_logger import CustomLogger
from litellm.proxy import litellm_pre_call_utils
from litellm.proxy import proxy_server as proxy
from litellm.proxy._types import hash_token
from litellm.proxy.policy_engine.policy_registry import get_policy_registry
from litellm.repositories.database import Database
from psycopg.types.json import Jsonb

DAY_S = 86_400
TABLES = {
    "budgets": ("LiteLLM_BudgetTable", "budget_id"),
    "organizations": ("LiteLLM_OrganizationTable", "organization_id"),
    "teams": ("LiteLLM_TeamTable", "team_id"),
    "users": ("LiteLLM_UserTable", "user_id"),
    "keys": ("LiteLLM_VerificationToken", "token"),
}


class Redact(CustomGuardrail):
    """Replaces the guardrail's own name, in upper case, wherever it occurs in the prompt."""

    async def async_pre_call_hook(self, user_api_key_dict: Any, cache: Any, data: Any, call_type: str) -> Any:
        for field in ("messages", "input", "prompt"):
            if field in data:
                data[field] = json.loads(json.dumps(data[field]).replace(self.guardrail_name.upper(), "[redacted]"))
        return data


class Restore(CustomGuardrail):
    """Restores a masked value in the answer, as Presidio's `output_parse_pii` does."""

    async def async_post_call_success_hook(self, data: Any, user_api_key_dict: Any, response: Any) -> Any:
        message = response.choices[0].message
        message.content = message.content.replace("[redacted]", "S-E-C-R-E-T")
        return response


class Block(CustomGuardrail):
    async def async_pre_call_hook(self, user_api_key_dict: Any, cache: Any, data: Any, call_type: str) -> Any:
        if "FORBIDDEN" in json.dumps([data.get(field) for field in ("messages", "input", "prompt")]):
            raise HTTPException(400, "blocked by a guardrail")
        return data


class SimilarityCache(litellm.Cache):
    """Treats all prompts for a model as similar, as a semantic cache may do with the judge's prompts."""

    def get_cache_key(self, **request: Any) -> str:
        return str(request["model"])


class Fixtures(CustomLogger):
    """Executes the command in a request's `user` field."""

    async def async_pre_call_hook(self, user_api_key_dict: Any, cache: Any, data: Any, call_type: str) -> None:
        if data.get("user") == "load-keys":
            self.connection = await load_accounts(**json.loads(data["messages"][0]["content"]))
        elif data.get("user") == "revoke-key":
            update_key(self.connection, "revoked", "blocked", True)
        elif data.get("user") == "tag-key":
            update_key(self.connection, "retagged", "metadata", Jsonb({"tags": ["payroll"]}))
        elif data.get("user") == "detach-hook":
            patch.object(proxy.app, "middleware_stack", proxy.app.build_middleware_stack()).start()
        elif data.get("user") == "change-policy-api":
            patch.object(litellm_pre_call_utils, "move_guardrails_to_metadata", move_guardrails_by_keyword).start()
        elif data.get("user") == "remove-policies":
            patch.object(get_policy_registry(), "_policies", {}).start()
        elif data.get("user") == "cache-similar-prompts":
            patch.object(litellm, "cache", SimilarityCache()).start()
            patch.object(proxy.llm_router, "cache_responses", True).start()
        elif data.get("user") == "restore-litellm":
            patch.stopall()


move_guardrails = litellm_pre_call_utils.move_guardrails_to_metadata


async def move_guardrails_by_keyword(**arguments: Any) -> None:
    """Has a signature that works for LiteLLM's own call, but not for the hook's call."""
    await move_guardrails(**arguments)


class EmptyPrisma(AsyncMock):
    """Finds no rows in any table."""

    def _get_child_mock(self, /, **options: Any) -> Any:
        results = {"find_unique": None, "find_first": None, "get_data": None, "find_many": [], "query_raw": []}
        name = options.get("name")
        return AsyncMock(return_value=results[name]) if name in results else EmptyPrisma(**options)


async def load_accounts(url: str, accounts: Any) -> Any:
    connection = psycopg.connect(url, autocommit=True)
    for migration in sorted(Path(litellm_proxy_extras.__file__).parent.glob("migrations/*/migration.sql")):
        # A script runs as one transaction, in which an index cannot be built concurrently.
        connection.execute(migration.read_text().replace("CONCURRENTLY", ""))
    for kind, (table, id_column) in TABLES.items():
        for name, fields in accounts.get(kind, {}).items():
            row = {id_column: hash_token(f"sk-{name}") if kind == "keys" else name, **fields}
            values = [Jsonb(value) if isinstance(value, dict) else value for value in row.values()]
            connection.execute(
                f'INSERT INTO "{table}" ({",".join(row)}) VALUES ({",".join(["%s"] * len(row))})', values
            )
            for model in fields.get("model_max_budget", {}):
                counter = f"virtual_key_spend:{row[id_column]}:{model}:1d"
                proxy.model_max_budget_limiter.dual_cache.set_cache(counter, 5.0, ttl=DAY_S)
    proxy.prisma_client = EmptyPrisma()
    await Database.open(proxy.prisma_client, url, None, writer_connections=4, reader_connections=0)
    return connection


def update_key(connection: Any, name: str, column: str, value: Any) -> None:
    token = hash_token(f"sk-{name}")
    connection.execute(f'UPDATE "LiteLLM_VerificationToken" SET {column} = %s WHERE token = %s', [value, token])
    proxy.user_api_key_cache.flush_cache()


fixtures = Fixtures()
