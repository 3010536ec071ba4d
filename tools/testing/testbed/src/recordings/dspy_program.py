"""Runs a DSPy program with OpenInference's instrumentation. DSPy calls OpenAI's Responses API with its own client."""

import dspy
from driver import OPENAI_URL, TIMEOUT_S, get_time, read_stream, serve
from openinference.instrumentation.dspy import DSPyInstrumentor


class PlainAdapter(dspy.ChatAdapter):
    """Accepts the mock's answers, which lack DSPy's field markers."""

    def parse(self, _signature, completion):
        return {"answer": completion}


class UseTool(dspy.Signature):
    question: str = dspy.InputField()
    tools: list[dspy.Tool] = dspy.InputField()
    calls: dspy.ToolCalls = dspy.OutputField()


class ToolModel(dspy.LM):
    """DSPy offers native tools only to models that it knows."""

    supports_function_calling = True


def has_text(chunk):
    return hasattr(chunk, "choices") and chunk.choices and chunk.choices[0].delta.content


async def make_call(call):
    client = {"api_base": OPENAI_URL, "api_key": "none", "timeout": TIMEOUT_S, "num_retries": call.get("retries", 0)}
    model_class, signature = (ToolModel, UseTool) if "tool" in call else (dspy.LM, "question -> answer")
    program = dspy.Predict(signature)
    program.set_lm(model_class(f"openai/{call['model']}", **client))
    inputs = {"question": call["prompt"]}
    if "tool" in call:
        inputs["tools"] = [dspy.Tool(get_time)]
    if call.get("stream"):
        await read_stream(dspy.streamify(program, is_async_program=True)(**inputs), has_text, call)
    else:
        await program.acall(**inputs)


def serve_program(flush):
    dspy.configure_cache(enable_disk_cache=False, enable_memory_cache=False)
    dspy.configure(adapter=PlainAdapter(use_native_function_calling=True, use_json_adapter_fallback=False))
    DSPyInstrumentor().instrument()
    serve(make_call, flush, features={"retries", "tool"})
