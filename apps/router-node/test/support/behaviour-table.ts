/** What a caller and the node must observe for each behaviour of a provider, with every client and on every route. */
import { type Answer, type Behaviour } from '@secagg/mock-services/provider';
import { type Item } from '@secagg/mock-services/provider-items';
import { functionCall, message } from './agent-calls';

export interface Outcome {
  /** The caller receives the answer of the `first` or `backup` model, a part of an answer, or no answer. */
  readonly result: 'first' | 'backup' | 'partial' | 'empty' | 'error' | 'aborted';
  readonly fallsBack: boolean;
  /** How the node counts the call to the first model. A call to the backup model always counts as a success. */
  readonly counts: 'success' | 'failure' | 'ignored';
}

export interface BehaviourRow extends Outcome {
  readonly name: string;
  readonly behaviour: Behaviour | Answer;
  /** If set, the call is an agent's, and exists only in the Responses API. It offers tools, or requests JSON. */
  readonly agentRequest?: 'tools' | 'json';
  /** If true, the behaviour exists only in a stream. */
  readonly needsStream?: boolean;
  readonly outputLimit?: number;
  /** Who stops waiting for a provider that does not finish: the client's timeout, or the caller. */
  readonly endedBy?: 'timeout' | 'caller';
  /** Overrides `counts` for a route and a provider's API. */
  readonly exceptions?: Readonly<Record<string, Outcome['counts']>>;
}

const OUTAGE: Outcome = { result: 'backup', fallsBack: true, counts: 'failure' };
const REJECTED: Outcome = { result: 'backup', fallsBack: true, counts: 'ignored' };
const BROKEN: Outcome = { result: 'partial', fallsBack: false, counts: 'failure' };

const OVERFLOW = { status: 400, message: "This model's maximum context length is 8000 tokens." };
const POLICY = { status: 400, message: 'Your request was rejected by our safety system (content_policy_violation).' };

const withAnyCall: BehaviourRow[] = [
  { name: 'answers', behaviour: 'I am first', result: 'first', fallsBack: false, counts: 'success' },
  { name: 'answers with nothing', behaviour: '', result: 'empty', fallsBack: false, counts: 'failure' },
  {
    name: 'reaches its own output limit',
    behaviour: { fault: 'truncated' },
    result: 'empty',
    fallsBack: false,
    counts: 'failure',
    // This route requires a limit.
    exceptions: { '/v1/messages claude': 'success', '/v1/messages vllm': 'success' },
  },
  {
    name: "reaches the caller's output limit",
    outputLimit: 50,
    behaviour: { fault: 'truncated' },
    result: 'empty',
    fallsBack: false,
    counts: 'success',
  },
  { name: 'is unavailable', behaviour: 503, ...OUTAGE },
  { name: 'limits the rate', behaviour: 429, ...OUTAGE },
  { name: 'disconnects before content', behaviour: { fault: 'disconnect', beforeContent: true }, ...OUTAGE },
  { name: 'hangs', behaviour: { fault: 'hang' }, endedBy: 'timeout', ...OUTAGE },
  { name: 'rejects a parameter', behaviour: { status: 400, message: "Unsupported parameter: 'seed'" }, ...REJECTED },
  { name: 'rejects a long prompt', behaviour: OVERFLOW, ...REJECTED },
  { name: 'rejects the content', behaviour: POLICY, result: 'error', fallsBack: false, counts: 'ignored' },
  {
    name: 'hangs until the caller leaves',
    behaviour: { fault: 'hang' },
    endedBy: 'caller',
    result: 'aborted',
    fallsBack: false,
    counts: 'ignored',
  },
];

const withStreams: BehaviourRow[] = [
  { name: 'sends an error before content', behaviour: { fault: 'error_event', beforeContent: true }, ...OUTAGE },
  { name: 'ends the stream before content', behaviour: { fault: 'cut', beforeContent: true }, ...OUTAGE },
  { name: 'stalls before content', behaviour: { fault: 'stall', beforeContent: true }, endedBy: 'timeout', ...OUTAGE },
  {
    name: 'reports an overflow in the stream',
    behaviour: { fault: 'overflow_event', beforeContent: true },
    ...REJECTED,
  },
  { name: 'sends an error after content', behaviour: { fault: 'error_event' }, ...BROKEN },
  { name: 'ends the stream after content', behaviour: { fault: 'cut' }, ...BROKEN },
  { name: 'disconnects after content', behaviour: { fault: 'disconnect' }, ...BROKEN },
];

function answerAgent(
  name: string,
  agentRequest: 'tools' | 'json',
  items: Item[],
  counts: Outcome['counts'],
): BehaviourRow {
  const result = JSON.stringify(items).includes('I am first') ? 'first' : 'empty';
  return { name, agentRequest, behaviour: { text: '', items }, result, fallsBack: false, counts };
}

const COMMENTARY = message('I am first', 'commentary');
const REFUSAL = { type: 'message', role: 'assistant', content: [{ type: 'refusal', refusal: 'I am first' }] };
const CUSTOM_CALL = { type: 'custom_tool_call', call_id: 'call_1', name: 'patch', input: '*** Begin Patch' };
const IN_SHOP = { namespace: 'shop' };

const withAgents: BehaviourRow[] = [
  answerAgent('calls a tool in a namespace', 'tools', [functionCall('find_order', IN_SHOP)], 'success'),
  answerAgent('calls a custom tool', 'tools', [CUSTOM_CALL], 'success'),
  answerAgent(
    'malforms its arguments',
    'tools',
    [functionCall('find_order', { ...IN_SHOP, arguments: '{"a" 1}' })],
    'failure',
  ),
  answerAgent('comments before JSON', 'json', [COMMENTARY, message('{}', 'final_answer')], 'success'),
  answerAgent('comments before broken JSON', 'json', [COMMENTARY, message('{"a" 1}', 'final_answer')], 'failure'),
  answerAgent('refuses to write JSON', 'json', [REFUSAL], 'success'),
];

export const BEHAVIOURS: readonly BehaviourRow[] = [
  ...withAnyCall,
  ...withAgents,
  ...withStreams.map((row) => ({ ...row, needsStream: true })),
];
