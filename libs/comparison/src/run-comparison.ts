/** Performs one comparison: obtains the answers that the log lacks, and asks the judge in both orders. */
import { type Answer, type ChatRequest, formatRequest, getOutputLimit, limitOutput } from './chat';
import { type Comparison } from './contest';
import { buildJudgeRequest, combineVerdicts, type Preference } from './judge';
import { type Sample } from './logged-call';
import { parseVerdict } from './verdict';

/** A repeated request may produce four times the logged output, and at least this many tokens. */
const MIN_OUTPUT_TOKENS = 4096;
const OUTPUT_FACTOR = 4;

/** Why a comparison has no result. Each text follows the name of a model. */
export const CALL_PROBLEMS = {
  model_error: 'returned an error or no usable answer',
  rate_limit: 'is rate-limited',
  denied: 'is not available to the gateway key',
  unreachable: 'could not be reached through the gateway',
  substituted: 'was replaced by a fallback or a cached answer',
  unpriced: 'has no known price',
  budget: 'could cost more than the remaining budget',
  malformed_verdict: 'did not return JSON with "winner" as "A", "B" or "tie"',
  truncated_verdict: 'reached the output limit before it finished its verdict',
} as const;

export interface CallFailure {
  readonly problem: keyof typeof CALL_PROBLEMS;
  readonly model: string;
  /** The call's cost, or its highest possible cost if the gateway did not respond. */
  readonly usd: number;
  /** An HTTP status or a network error code. The gateway's message is omitted, because it can quote the prompt. */
  readonly cause?: string | undefined;
  readonly retryAfterMs?: number | undefined;
}

export type CallModel = (model: string, request: ChatRequest) => Promise<Answer | CallFailure>;

export interface Pairing {
  readonly baseline: string;
  readonly challenger: string;
  readonly judge: string;
  /** Random hexadecimal digits, which also decide the order of the answers. */
  readonly nonce: string;
}

export interface JudgedComparison extends Comparison {
  readonly baselineText: string;
  readonly challengerText: string;
  readonly verdicts: readonly {
    readonly preference: Preference;
    readonly isChallengerFirst: boolean;
    readonly reason: string;
  }[];
}

export const describeCallFailure = ({ model, problem, cause }: CallFailure): string =>
  `${model} ${CALL_PROBLEMS[problem]}${cause === undefined ? '' : ` (${cause})`}`;

export const buildRepeat = ({ request, logged }: Sample): ChatRequest =>
  limitOutput(request, Math.max(MIN_OUTPUT_TOKENS, OUTPUT_FACTOR * (logged?.answer.outputTokens ?? 0)));

/** Lists the calls of a comparison with two verdicts, assuming that both answers are as long as the logged one. */
export function listExpectedCalls(sample: Sample, pairing: Pairing): { model: string; request: ChatRequest }[] {
  const text = sample.logged?.answer.text ?? '';
  const verdict = { model: pairing.judge, request: buildJudgeRequest(sample.request, text, text, pairing.nonce) };
  const repeated = [pairing.baseline, pairing.challenger].filter((model) => model !== sample.logged?.model);
  return [...repeated.map((model) => ({ model, request: buildRepeat(sample) })), verdict, verdict];
}

/** A challenger's own failure is a loss. Every other failure is returned, and is not a result. */
export async function runComparison(
  sample: Sample,
  pairing: Pairing,
  call: CallModel,
): Promise<JudgedComparison | CallFailure> {
  const { request, logged } = sample;
  const repeat = buildRepeat(sample);
  const obtain = async (model: string) => (model === logged?.model ? logged.answer : call(model, repeat));

  const baseline = await obtain(pairing.baseline);
  if ('problem' in baseline) return baseline;
  // The challenger must not win because the comparison's own output limit cut the baseline's answer.
  const isCut =
    baseline !== logged?.answer && baseline.isTruncated && getOutputLimit(repeat) !== getOutputLimit(request);
  if (isCut || baseline.text === '') return { problem: 'model_error', model: pairing.baseline, usd: 0 };

  const challenger = await obtain(pairing.challenger);
  if ('problem' in challenger && challenger.problem !== 'model_error') return challenger;
  const unjudged = {
    baselineText: baseline.text,
    challengerText: 'problem' in challenger ? '' : challenger.text,
    baselineUsd: baseline.usd,
    challengerUsd: challenger.usd,
    judgeUsd: 0,
    verdicts: [],
  };
  if (unjudged.challengerText === '') return { ...unjudged, outcome: 'failure' };
  if (unjudged.challengerText === baseline.text) return { ...unjudged, outcome: 'tie' };
  const judged = await judgeAnswers(request, unjudged, pairing, call);
  return 'problem' in judged ? judged : { ...unjudged, ...judged };
}

export async function judgeAnswers(
  request: ChatRequest,
  { baselineText, challengerText }: Pick<JudgedComparison, 'baselineText' | 'challengerText'>,
  { judge, nonce }: Pairing,
  call: CallModel,
): Promise<Pick<JudgedComparison, 'outcome' | 'verdicts' | 'judgeUsd'> | CallFailure> {
  const verdicts: JudgedComparison['verdicts'][number][] = [];
  let judgeUsd = 0;
  for (const isChallengerFirst of parseInt(nonce[0], 16) < 8 ? [true, false] : [false, true]) {
    const [a, b] = isChallengerFirst ? [challengerText, baselineText] : [baselineText, challengerText];
    const response = await call(judge, buildJudgeRequest(request, a, b, nonce.slice(1)));
    if ('problem' in response) return response;
    judgeUsd += response.usd;
    // A verdict in an unfinished reply may be only a draft.
    if (response.isTruncated) return { problem: 'truncated_verdict', model: judge, usd: response.usd };
    const verdict = parseVerdict(response.text, [formatRequest(request), a, b]);
    if (!verdict) return { problem: 'malformed_verdict', model: judge, usd: response.usd };
    const { winner, reason } = verdict;
    const preference = winner === 'tie' ? 'tie' : (winner === 'A') === isChallengerFirst ? 'challenger' : 'baseline';
    verdicts.push({ preference, isChallengerFirst, reason });
    if (preference === 'tie') break;
  }
  return { outcome: combineVerdicts(verdicts[0].preference, verdicts.at(1)?.preference), verdicts, judgeUsd };
}
