"""Lists the finish reasons and error types that the providers' official SDKs enumerate."""

from inspect import get_annotations
from typing import Literal, get_args, get_origin


def list_literals(annotation):
    if get_origin(annotation) is Literal:
        return list(get_args(annotation))
    return [value for member in get_args(annotation) for value in list_literals(member)]


def list_field_values(model, field):
    return list_literals(model.model_fields[field].annotation)


def list_subclasses(base):
    return [found for child in base.__subclasses__() for found in (child, *list_subclasses(child))]


def is_detailed(error):
    return "error_code" in get_annotations(error)


def list_status_classes(base):
    """Returns the names of the classes that the SDK selects by the HTTP status."""
    return [error.__name__ for error in list_subclasses(base) if not is_detailed(error)]


def map_detailed_classes(base):
    """Returns the status of each class that only adds a detail to one of the status classes."""
    return {error.__name__: getattr(error, "status_code", 500) for error in list_subclasses(base) if is_detailed(error)}


def list_sdk_codes():
    import anthropic
    import botocore.session
    import openai
    from anthropic.types import ErrorType, StopReason
    from anthropic.types.beta import BetaStopReason
    from google.genai.types import FinishReason
    from google.rpc.code_pb2 import Code
    from openai.types import CompletionChoice
    from openai.types.chat.chat_completion import Choice
    from openai.types.responses import ResponseError, ResponseStatus
    from openai.types.responses.response import IncompleteDetails

    bedrock = botocore.session.Session().get_service_model("bedrock-runtime")
    events = bedrock.shape_for("ConverseStreamOutput").members
    return {
        "finishReasons": {
            "openai chat": list_field_values(Choice, "finish_reason"),
            "openai completions": list_field_values(CompletionChoice, "finish_reason"),
            "openai status": list_literals(ResponseStatus),
            "openai incomplete": list_field_values(IncompleteDetails, "reason"),
            "anthropic": list_literals(StopReason),
            "anthropic beta": list_literals(BetaStopReason),
            "gemini": [reason.value for reason in FinishReason],
            "bedrock": bedrock.shape_for("StopReason").enum,
        },
        "errors": {
            "openai classes": list_status_classes(openai.APIStatusError),
            "openai codes": list_field_values(ResponseError, "code"),
            "anthropic classes": list_status_classes(anthropic.APIStatusError),
            "anthropic types": list_literals(ErrorType),
            # Gemini's SDK passes on the names of Google's common status codes.
            "gemini": [code.name for code in Code.DESCRIPTOR.values if code.name != "OK"],
            "bedrock": [shape.name for shape in bedrock.error_shapes],
            "bedrock events": [name for name, shape in events.items() if shape.metadata.get("exception")],
        },
        "detailedErrors": map_detailed_classes(anthropic.APIStatusError),
    }
