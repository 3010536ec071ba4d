"""Determines what a model must support to answer a request."""

from __future__ import annotations

import functools
import math

import litellm

from .values import Json, as_list, as_object, encode_json

PART_CAPABILITIES = {
    "image": "supports_vision",
    "image_url": "supports_vision",
    "input_image": "supports_vision",
    "input_audio": "supports_audio_input",
    "document": "supports_pdf_input",
    "file": "supports_pdf_input",
    "input_file": "supports_pdf_input",
}
OUTPUT_LIMITS = ("max_tokens", "max_completion_tokens", "max_output_tokens")
# LiteLLM rejects a chat request with one of these parameters if the model does not support it.
OPTIONAL_PARAMETERS = (
    *("reasoning_effort", "thinking", "verbosity", "temperature", "top_p", "stop", "seed", "logprobs", "top_logprobs"),
    *("logit_bias", "presence_penalty", "frequency_penalty", "tool_choice", "parallel_tool_calls", "response_format"),
    *("web_search_options", "prediction", "service_tier"),
)
BILLED_CAPABILITIES = {
    "supports_vision": "images",
    "supports_audio_input": "audio",
    "supports_audio_output": "audio",
    "supports_pdf_input": "files",
}
PROMPT_FIELDS = ("system", "instructions", "messages", "input", "prompt")
# A rough allowance for an image or file. Its base64 length is a poor estimate of its token count.
MEDIA_TOKENS = 1000


def _classify_bill(body: Json, capabilities: set[str]) -> str:
    """Lists what changes a bill apart from the length of the text. The node learns costs for each such class."""
    features = {name for capability, name in BILLED_CAPABILITIES.items() if capability in capabilities}
    tool_types = [str(as_object(tool).get("type")) for tool in as_list(body.get("tools"))]
    if body.get("web_search_options") is not None or any(kind.startswith("web_search") for kind in tool_types):
        features.add("search")
    effort = body.get("reasoning_effort") or as_object(body.get("reasoning")).get("effort")
    if effort not in (None, "none") or as_object(body.get("thinking")).get("type") not in (None, "disabled"):
        features.add("reasoning")
    if body.get("service_tier") in ("flex", "priority", "scale"):
        features.add(f"tier={body['service_tier']}")
    return ",".join(sorted(features))


class Needs:
    """What a model must support to answer a request."""

    def __init__(self, body: Json, is_chat: bool = False) -> None:
        self.parameters = [name for name in OPTIONAL_PARAMETERS if is_chat and body.get(name) is not None]
        self.capabilities: set[str] = set()
        self.output_tokens = max((body[name] for name in OUTPUT_LIMITS if isinstance(body.get(name), int)), default=0)
        self._media_tokens = 0
        tools = as_list(body.get("tools")) + as_list(body.get("functions"))
        texts = [encode_json(tools).decode()] if tools else []
        pending = [body.get(name) for name in PROMPT_FIELDS]
        while pending:
            value = pending.pop()
            if isinstance(value, str):
                texts.append(value)
            elif isinstance(value, list):
                pending.extend(value)
            elif isinstance(value, dict):
                kind = str(value.get("type"))
                if kind in PART_CAPABILITIES:
                    self.capabilities.add(PART_CAPABILITIES[kind])
                    self._media_tokens += MEDIA_TOKENS
                elif kind not in ("reasoning", "thinking", "redacted_thinking"):
                    pending.extend(value.values())
        self._text = " ".join(texts)
        formats = [body.get("response_format"), body.get("output_format")]
        formats += [as_object(body.get(name)).get("format") for name in ("text", "output_config")]
        if tools:
            self.capabilities.add("supports_function_calling")
        if any(as_object(value).get("type") == "json_schema" for value in formats):
            self.capabilities.add("supports_response_schema")
        effort, thinking = as_object(body.get("reasoning")).get("effort"), as_object(body.get("thinking")).get("type")
        if not is_chat and (effort or thinking not in (None, "disabled")):
            self.capabilities.add("supports_reasoning")
        if "audio" in as_list(body.get("modalities")):
            self.capabilities.add("supports_audio_output")
        self.billing_class = _classify_bill(body, self.capabilities)

    @property
    def input_tokens(self) -> int:
        """A quick estimate for comparing costs, at four bytes per token."""
        size = len(self._text) if self._text.isascii() else len(self._text.encode(errors="replace"))
        return math.ceil(size / 4) + self._media_tokens

    @property
    def has_media(self) -> bool:
        return self._media_tokens > 0 or "supports_audio_output" in self.capabilities

    def fit_in(self, info: Json) -> bool:
        """Checks the prompt and the requested output against a model's declared limits."""
        if self.output_tokens > (info.get("max_output_tokens") or self.output_tokens):
            return False
        available = (info.get("max_input_tokens") or float("inf")) - self._media_tokens
        # A token is at least one byte long, so most prompts need no tokenising.
        max_tokens = len(self._text) * (1 if self._text.isascii() else 4)
        return max_tokens <= available or self._text_tokens <= available

    @functools.cached_property
    def _text_tokens(self) -> float:
        """An estimate from evenly spaced samples, plus 10% because tokenisers differ between models."""
        step = max(256, len(self._text) // 16)
        sample = "".join(self._text[start : start + 256] for start in range(0, len(self._text), step))
        tokens: int = litellm.token_counter(text=sample)
        return 1.1 * tokens * len(self._text) / max(1, len(sample))
