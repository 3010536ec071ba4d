"""Makes six calls with the default retries of OpenAI's and Anthropic's SDKs. Usage: retrying_clients.py URL KEY"""

import sys

import anthropic
import openai

url, key = sys.argv[1:]
# LiteLLM drops the connection after an internal error, which would use up an attempt.
options = {"api_key": key, "default_headers": {"connection": "close"}}
gpt, claude = openai.OpenAI(base_url=f"{url}/v1", **options), anthropic.Anthropic(base_url=url, **options)
messages = [{"role": "user", "content": "Name a city."}]

for stream in (False, True):
    # Iterating reads a stream to its end.
    list(gpt.chat.completions.create(model="gpt", messages=messages, stream=stream))
    list(gpt.responses.create(model="gpt", input=messages, stream=stream))
    list(claude.messages.create(model="claude", messages=messages, max_tokens=99, stream=stream))
