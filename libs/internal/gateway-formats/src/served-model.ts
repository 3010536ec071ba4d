/** Reads the model behind a call's label. It uses only what a report also contains if the call fails. */
import { type Aliases } from './aliases';
import { asObject, asText, type JsonObject } from './fields';
import { type Attributes, findScalar, readStructure } from './otlp/format';

/** Returns the model of a LiteLLM call's deployment, or undefined if the call counts under its group. */
export function readServedModel(payload: JsonObject, aliases: Aliases): string | undefined {
  const group = asText(payload.model_group);
  if (group === undefined || aliases.hasModel(group)) return undefined;
  const model = asText(payload.base_model) ?? readDeploymentModel(payload);
  return model && aliases.model(model);
}

function readDeploymentModel(payload: JsonObject): string | undefined {
  // In the hook's row of a failed stream, `model` can be the group. Earlier hooks send no `deployment_model`.
  const model = asObject(payload.secagg) ? asText(payload.deployment_model) : readLoggedModel(payload);
  // The name of an Azure deployment is just another label.
  return payload.custom_llm_provider === 'azure' || /^azure(_text)?\//.test(model ?? '') ? undefined : model;
}

/** If a provider's own router answers, LiteLLM replaces `model` with that router's choice. */
function readLoggedModel({ model, hidden_params: hidden }: JsonObject): string | undefined {
  const requested = asText(asObject(hidden)?.litellm_model_name);
  return requested !== undefined && /model[-_]router|\/routers\//.test(requested) ? requested : asText(model);
}

/** OpenInference has the requested model only in the parameters, because its `llm.model_name` follows the answer. */
export const readRequestedModel = (attributes: Attributes): string | undefined =>
  asText(findScalar(attributes, ['gen_ai.request.model', 'llm.request.model'])) ??
  asText(asObject(readStructure(attributes, 'llm.invocation_parameters'))?.model);

export const readAnsweringModel = (attributes: Attributes): string | undefined =>
  asText(
    findScalar(attributes, ['gen_ai.response.model', 'llm.response.model', 'ai.response.model', 'llm.model_name']),
  );
