"""A real LiteLLM proxy in this process, between a mock provider and a mock node."""

import asyncio
import contextlib
import json
import os
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx
from recipes import read_log_recipe

DEADLINE_S = 120


class Mock(BaseHTTPRequestHandler):
    def log_message(self, *args):
        pass

    def reply(self, value, kind="application/json", status=200):
        content = (value if isinstance(value, str) else json.dumps(value)).encode()
        self.send_response(status)
        self.send_header("content-type", kind)
        self.send_header("content-length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def do_GET(self):
        self.reply({"data": [], "models": self.server.rig.catalogue})

    def do_POST(self):
        rig, content = self.server.rig, self.rfile.read(int(self.headers["content-length"]))
        body = json.loads(content)
        # LiteLLM 1.82 omits the path of the provider's URL on a pass-through route.
        is_for_node = self.path.startswith("/v1/") and self.path != "/v1/messages"
        if is_for_node:
            rig.node_bytes += content
        if self.path == "/v1/rank":
            rig.rankings.append(body)
            best = rig.best if rig.best in body["candidates"] else body["candidates"][0]
            self.reply({"best": best, "task": "chat", "reason": "ranked", **rig.answer})
        elif self.path == "/v1/warnings":
            rig.warnings.extend(body["warnings"])
            self.reply({})
        elif self.path.startswith("/log/"):
            self.reply({})
        elif is_for_node:
            rig.rows.extend(body)
            self.reply({})
        else:
            self.answer(rig, body)

    def answer(self, rig, body):
        rig.calls.append(body)
        if rig.script:
            self.reply(*rig.script(self.path, body))
            return
        if body["model"] in rig.silent:
            # This returns when the proxy closes the connection.
            self.rfile.read(1)
            return
        if body["model"] in rig.failing:
            self.reply({"error": {"message": "overloaded"}}, status=500)
            return
        head = {"id": f"call-{len(rig.calls)}", "created": 1, "model": body["model"]}
        message = {"role": "assistant", "content": "Hello"}
        if self.path.endswith("/responses"):
            item = {**message, "type": "message", "id": "m", "content": [{"type": "output_text", "text": "Hello"}]}
            usage = {"input_tokens": 9, "output_tokens": 2, "total_tokens": 11}
            response = {**head, "created_at": 1, "status": "completed", "output": [item], "usage": usage}
            event = f"data: {json.dumps({'type': 'response.completed', 'response': response})}\n\n"
            self.reply(*((event, "text/event-stream") if body.get("stream") else [response]))
        elif body.get("stream"):
            reason = rig.finish_reasons.get(body["model"], "stop")
            choices = [{"index": 0, "delta": message}, {"index": 0, "delta": {}, "finish_reason": reason}]
            events = [json.dumps({**head, "object": "chat.completion.chunk", "choices": [c]}) for c in choices]
            self.reply("".join(f"data: {event}\n\n" for event in [*events, "[DONE]"]), "text/event-stream")
        else:
            choices = [{"index": 0, "message": message, "text": "Hello", "finish_reason": "stop"}]
            usage = {"prompt_tokens": 9, "completion_tokens": 2, "total_tokens": 11, **rig.usage}
            self.reply({**head, "object": "chat.completion", "choices": choices, "usage": usage})


class ProxyRig:
    def __init__(self):
        self.loop = asyncio.new_event_loop()
        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Mock)
        self.server.rig = self
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        self._stack = contextlib.AsyncExitStack()
        self.reset()
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def reset(self):
        self.best, self.answer, self.silent, self.catalogue = "large", {}, set(), []
        self.usage, self.failing, self.finish_reasons = {}, set(), {}
        # Every body that the node has received, and a function that replaces the provider's responses.
        self.node_bytes, self.script = b"", None
        self.rankings, self.rows, self.warnings, self.calls = [], [], [], []

    def deploy(self, name, model, **parameters):
        parameters = {
            "model": model,
            "api_key": "none",
            "api_base": f"{self.url}/provider",
            "tags": ["default"],
            **parameters,
        }
        return {"model_name": name, "litellm_params": parameters, "model_info": {"mode": "chat"}}

    def start(self, directory, config):
        (directory / "loader.py").write_text("from secagg_hook.callback import secagg_router\n")
        config = {**config, **read_log_recipe(f"{self.url}/log")}
        config["litellm_settings"]["callbacks"].append("loader.secagg_router")
        (directory / "config.yaml").write_text(json.dumps(config))
        os.environ.update(
            CONFIG_FILE_PATH=str(directory / "config.yaml"),
            ROUTER_NODE_URL=self.url,
            ROUTER_NODE_TIMEOUT_MS=str(DEADLINE_S * 1000),
        )
        from litellm.proxy import proxy_server

        self.proxy = proxy_server
        # A server builds the middleware before it starts the application.
        proxy_server.app.middleware_stack = proxy_server.app.build_middleware_stack()
        self.run(self._stack.enter_async_context(proxy_server.app.router.lifespan_context(proxy_server.app)))
        self.hook = sys.modules["secagg_hook.callback"].secagg_router

    def stop(self):
        self.hook.reporter._unreported.clear()
        self.run(self._stack.aclose())
        self.server.shutdown()

    def run(self, coroutine):
        return self.loop.run_until_complete(asyncio.wait_for(coroutine, DEADLINE_S))

    def call(self, *args, **options):
        return self.run(self.send(*args, **options))

    async def send(self, model="best", text="Hi", path="/v1/chat/completions", headers=(), **fields):
        messages = [{"role": "user", "content": text}]
        prompts = {"/v1/completions": {"prompt": text}, "/v1/responses": {"input": messages}}
        body = {"model": model, **prompts.get(path, {"messages": messages, "max_tokens": 20}), **fields}
        return await self.post(path, body, headers)

    async def post(self, path, body, headers=()):
        client = httpx.AsyncClient(transport=httpx.ASGITransport(self.proxy.app), base_url="http://proxy")
        return await client.post(path, json=body, headers={"authorization": "Bearer sk-master", **dict(headers)})

    def wait_for(self, read):
        """Lets the proxy work until `read` returns a true value."""
        deadline = time.monotonic() + DEADLINE_S
        while not (value := read()):
            assert time.monotonic() < deadline
            self.run(asyncio.sleep(0.01))
        return value

    def wait_for_rows(self, tag, count=1):
        def find():
            return [row for row in self.rows if tag in (row.get("request_tags") or ())]

        self.wait_for(lambda: len(find()) >= count)
        return find()

    def wait_for_log(self, is_wanted):
        """Returns the matching rows that LiteLLM's built-in log has queued."""
        import litellm

        [logger] = [callback for callback in litellm.callbacks if type(callback).__name__ == "GenericAPILogger"]
        return self.wait_for(lambda: list(filter(is_wanted, logger.log_queue)))
