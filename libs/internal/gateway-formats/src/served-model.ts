/** Reads the model behind a call's label. It uses only what a report also contains if the call fails. */
import { type Aliases } from './aliases';
import { asObject, asText, type JsonObject } from './fields';
import { isAmbiguousModel } from './normalise-name';
import { NAMES } from './otlp/conventions';
import { type Attributes, findScalar, readStructure } from './otlp/format';
import { type ObservationRow } from './rows';

/** Returns the model of a LiteLLM call's deployment, or undefined if the call counts under its group. */
export function readServedModel(payload: JsonObject, aliases: Aliases): string | undefined {
  const group = asText(payload.model_group);
  if (group === undefined) {
    const label = asText(payload.model);
    return label && nameModel(label, payload.custom_llm_provider, aliases);
  }
  if (aliases.hasModel(group)) return undefined;
  const baseModel = asText(payload.base_model);
  if (baseModel !== undefined) return aliases.model(baseModel);
  const model = readDeploymentModel(payload);
  return model && nameModel(model, payload.custom_llm_provider, aliases);
}

/** Returns the model that a span requested, under which signed rounds count the call, and the one that answered. */
export function readSpanModels(
  attributes: Attributes,
  aliases: Aliases,
): Pick<ObservationRow, 'servedModel' | 'answeringModel'> {
  const provider = findScalar(attributes, ['gen_ai.provider.name', 'gen_ai.system', 'llm.provider', 'llm.system']);
  const name = (model: string | undefined) => model && nameModel(model, provider, aliases);
  const label = asText(findScalar(attributes, NAMES.model));
  const requested = readRequestedModel(attributes) ?? label;
  const answeringModel = name(readAnsweringModel(attributes));
  if (requested === undefined || !lacksOllamaTag(requested, provider, aliases))
    return { servedModel: name(requested), answeringModel };
  // LiteLLM's span can name the group as the requested model, and a group needs no tag.
  const servedModel = name(asText(attributes.get('litellm.provider.model')) ?? requested);
  // With an answering model, the store would mistake the label for an answer, and a later alias would move only failures.
  return label === requested ? { servedModel } : { servedModel, answeringModel };
}

const lacksOllamaTag = (model: string, provider: unknown, aliases: Aliases): boolean =>
  /^ollama/i.test(asText(provider) ?? '') && !model.includes(':') && !aliases.hasModel(model);

/** Applies the aliases. An Ollama model without a tag or an alias gets a prefix, because its name is ambiguous. */
function nameModel(model: string, provider: unknown, aliases: Aliases): string {
  const needsPrefix = lacksOllamaTag(model, provider, aliases) && !isAmbiguousModel(model);
  return aliases.model(needsPrefix ? `ollama/${model}` : model);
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

const readAnsweringModel = (attributes: Attributes): string | undefined =>
  asText(
    findScalar(attributes, ['gen_ai.response.model', 'llm.response.model', 'ai.response.model', 'llm.model_name']),
  );
