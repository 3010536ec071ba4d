"""Prevents LiteLLM's downloads. It reads these variables when a test module first imports it."""

import os

CATALOGUES = ("MODEL_COST_MAP", "ANTHROPIC_BETA_HEADERS", "POLICY_TEMPLATES", "BLOG_POSTS", "AUTOROUTER_PRESETS")
os.environ.update({f"LITELLM_LOCAL_{name}": "true" for name in CATALOGUES}, LITELLM_OFFLINE_MODE="true")
