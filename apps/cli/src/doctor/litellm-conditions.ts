/**
 * Declares what `secagg doctor --litellm` can find. No text quotes the proxy's error messages, because those can
 * contain parts of the caller's key or of a provider's key.
 */
import { defineCondition } from '@secagg/conditions/condition';

export const KEY_ADVICE = 'set LITELLM_KEY, or pass --litellm-key-file';

interface NodeFacts {
  /** The arguments with which a command reaches the node. */
  readonly selection: readonly string[];
}

export const proxyUnreachable = defineCondition<{ readonly url: string; readonly cause: string }>({
  reason: 'litellm_unreachable',
  title: 'LiteLLM is not responding',
  summary: 'The proxy does not respond.',
  severity: 'broken',
  detail: ({ url, cause }) => `cannot reach ${url}: ${cause}`,
  remedies: () => [{ actor: 'gateway_owner', text: 'start the proxy, or correct the URL in --litellm' }],
});

export const notAProxy = defineCondition<{ readonly url: string; readonly status: number }>({
  reason: 'litellm_not_a_proxy',
  title: 'The server is not LiteLLM',
  summary: 'The server is not LiteLLM.',
  severity: 'broken',
  detail: ({ url, status }) => `${url}/health/liveliness did not respond like a LiteLLM proxy (status ${status})`,
  remedies: () => [{ actor: 'gateway_owner', text: "pass the proxy's base URL, such as http://127.0.0.1:4000" }],
});

export const keyRejected = defineCondition<{
  readonly model: string;
  readonly hasKey: boolean;
  readonly status: number;
}>({
  reason: 'litellm_key_rejected',
  title: 'LiteLLM rejects the key',
  summary: 'The proxy rejects the key.',
  severity: 'broken',
  detail: ({ hasKey, status }) =>
    hasKey ? `the proxy rejected the key (status ${status})` : 'the proxy requires a key',
  remedies: ({ model }) => [
    { actor: 'gateway_owner', text: `${KEY_ADVICE}, with a key that may call ${model} and its candidates` },
  ],
});

export const hookMissing = defineCondition<{ readonly model: string; readonly isModelKnown: boolean }>({
  reason: 'litellm_hook_missing',
  title: 'The hook is not routing',
  summary: 'The hook does not route the virtual model.',
  severity: 'broken',
  detail: ({ model, isModelKnown }) =>
    isModelKnown ? `the proxy answered ${model} without the hook` : `the proxy does not know the model ${model}`,
  remedies: ({ model }) => [
    {
      actor: 'gateway_owner',
      text: `add ${model} to model_group_alias, or pass the proxy's ROUTER_NODE_MODEL as --litellm-model`,
    },
    {
      actor: 'gateway_owner',
      text: "install the hook next to the proxy's config.yaml, add the printed settings, and restart the proxy",
      command: ['litellm', 'init'],
    },
  ],
});

type CallFailure = { readonly model: string } & (
  | { readonly stage: 'network'; readonly cause: string }
  | { readonly stage: 'proxy'; readonly status: number }
  | { readonly stage: 'provider'; readonly status: number; readonly selected: string }
);

function explainCallFailure(failure: CallFailure): { readonly what: string; readonly fix: string } {
  switch (failure.stage) {
    case 'network':
      return { what: `did not finish: ${failure.cause}`, fix: "see the proxy's log for the cause" };
    case 'proxy':
      return {
        what: `failed with status ${failure.status}, and the hook did not route it`,
        fix: "check the key's budget and rate limits, and see the proxy's log for the cause",
      };
    case 'provider':
      return {
        what: `went to ${failure.selected} and failed with status ${failure.status}`,
        fix: `check that this key can call ${failure.selected} by name; the proxy's log has the error`,
      };
  }
}

export const callFailed = defineCondition<CallFailure>({
  reason: 'litellm_call_failed',
  title: 'The test call failed',
  summary: 'The test call failed.',
  severity: 'broken',
  detail: (failure) => `the call to ${failure.model} ${explainCallFailure(failure).what}`,
  remedies: (failure) => [{ actor: 'gateway_owner', text: explainCallFailure(failure).fix }],
});

export const nodeTokenRejected = defineCondition<{ readonly url: string }>({
  reason: 'node_token',
  title: 'The node requires its token',
  summary: 'The node requires its token.',
  severity: 'broken',
  detail: ({ url }) => `the node at ${url} requires a valid token`,
  remedies: () => [{ actor: 'node_owner', text: "pass the node's token with --token-file" }],
});

export const nodeUnreachable = defineCondition<{ readonly url: string; readonly cause: string }>({
  reason: 'node_unreachable',
  title: 'The node is not responding',
  summary: 'The node does not respond.',
  severity: 'broken',
  detail: ({ url, cause }) => `cannot read the status of the node at ${url}: ${cause}`,
  remedies: () => [
    {
      actor: 'node_owner',
      text: "start the node, or pass its URL with --node. Add a host name to the node's allowedHosts",
    },
  ],
});

export const rankingLate = defineCondition<{ readonly model: string }>({
  reason: 'litellm_ranking_late',
  title: 'The ranking arrived too late',
  summary: 'The ranking arrived too late.',
  severity: 'broken',
  detail: ({ model }) => `the node ranked the call too late, so it went to the default model, ${model}`,
  remedies: () => [
    { actor: 'gateway_owner', text: "raise ROUTER_NODE_TIMEOUT_MS in the proxy's environment if this happens again" },
  ],
});

export const notRouted = defineCondition<{ readonly model: string; readonly reason: string; readonly url: string }>({
  reason: 'litellm_not_routed',
  title: 'The hook did not reach this node',
  summary: 'The hook did not reach this node.',
  severity: 'broken',
  detail: ({ model, reason }) => `the call went to ${model} (reason: ${reason}) without a ranking from this node`,
  remedies: ({ url }) => [
    {
      actor: 'gateway_owner',
      text:
        `set ROUTER_NODE_URL in the proxy's environment to the address of this node (${url} from here), set ` +
        "ROUTER_NODE_TOKEN if the node has a token, and restart the proxy. The proxy's log names the cause",
    },
  ],
});

export const rankingGuessed = defineCondition<NodeFacts & { readonly detail: string }>({
  reason: 'litellm_routing',
  title: 'The node cannot rank models yet',
  summary: 'The node has too little data to rank.',
  severity: 'note',
  detail: ({ detail }) => detail,
  remedies: ({ selection }) => [
    {
      actor: 'node_owner',
      text: 'compare the model names if this persists, because the node has too little data so far',
      command: ['names', ...selection],
    },
  ],
});

export const reportDiscarded = defineCondition<NodeFacts & { readonly causes: readonly string[] }>({
  reason: 'litellm_report_discarded',
  title: 'The report was not stored',
  summary: 'The node did not store the report.',
  severity: 'broken',
  detail: ({ causes }) => `the node received the report but did not store it (${causes.join(', ')})`,
  remedies: ({ selection }) => [
    {
      actor: 'gateway_owner',
      text: "update the hook in the directory of the proxy's config.yaml",
      command: ['litellm', 'init', '--force'],
    },
    { actor: 'node_owner', text: 'check the model names', command: ['names', ...selection] },
  ],
});

export const reportMissing = defineCondition<{ readonly waitS: number }>({
  reason: 'litellm_report_missing',
  title: 'No report arrived',
  summary: 'The node received no report.',
  severity: 'broken',
  detail: ({ waitS }) => `the node received no report within ${waitS} s`,
  remedies: () => [
    {
      actor: 'gateway_owner',
      text:
        'search the proxy\'s log for "not accepting reports", and allow POST /v1/ingest/litellm between the proxy ' +
        'and the node',
    },
  ],
});
