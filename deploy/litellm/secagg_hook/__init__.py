"""Connects a LiteLLM proxy to a Secagg router-node: reports every call, and selects the model for calls to `best`.

Enable it with `callbacks: ["secagg_router.secagg_router"]`. See docs/features/litellm.md for the settings.

LiteLLM runs callbacks after it has authorised a call, which is too late to change the model safely. This module
therefore selects the model in front of LiteLLM's routes, and submits an ordinary request that names that model.
LiteLLM applies its access rules, budgets, rate limits and guardrails to that request, and again to every fallback.
"""
