/** The mock provider's response in each case, and how docs/reference/outcomes.md defines the outcome. */
import { type ProviderCall, type ScriptedResponse } from '@secagg/mock-services/provider';

export interface Case {
  /** Identifies the case in JSON. */
  readonly name: string;
  readonly title: string;
  readonly expected: 'success' | 'failure' | 'skipped';
  readonly respond: (call: ProviderCall) => ScriptedResponse;
}

/** The answer takes long enough to reveal a span that covers only a part of the call. */
export const ANSWER_MS = 1000;

/** Plain text would be a failure if the caller requested JSON. */
const chooseText = (call: ProviderCall): string =>
  /"type":"json_(object|schema)"/.test(JSON.stringify(call)) ? '{"answer":"Paris"}' : 'Paris.';

/** The node does not know this message, so it must find the status in the span. */
const reject = (status: number) => () => ({ status, message: 'Not this time.' });

export const ANSWER: Case = {
  name: 'answer',
  title: 'Answer',
  expected: 'success',
  respond: (call) => ({ text: chooseText(call), durationMs: ANSWER_MS, hasPartEvents: true }),
};

export const EMPTY_ANSWER: Case = {
  name: 'empty_answer',
  title: 'Empty answer',
  expected: 'failure',
  // Providers bill a few tokens even for an empty answer.
  respond: () => ({ text: '', tokens: { input: 20, output: 3 }, hasPartEvents: true }),
};

/** The provider withholds this response. It arrives only if the command ignores its timeout, so that the run ends. */
export const TIMEOUT: Case = { name: 'timeout', title: 'Timeout', expected: 'failure', respond: ANSWER.respond };

/** The provider also withholds this response, and the check interrupts the command as Ctrl-C would. */
export const CANCELLATION: Case = {
  name: 'cancellation',
  title: 'Cancellation',
  expected: 'skipped',
  respond: ANSWER.respond,
};

export const CASES: readonly Case[] = [
  ANSWER,
  EMPTY_ANSWER,
  { name: 'status_400', title: 'Invalid request (400)', expected: 'skipped', respond: reject(400) },
  { name: 'status_429', title: 'Rate limit (429)', expected: 'failure', respond: reject(429) },
  { name: 'status_500', title: 'Server error (500)', expected: 'failure', respond: reject(500) },
  {
    name: 'broken_connection',
    title: 'Broken connection',
    expected: 'failure',
    respond: ({ stream }) => ({
      text: 'The beginning',
      fault: stream ? 'disconnect' : 'partial_body',
      hasPartEvents: true,
    }),
  },
  TIMEOUT,
  // Windows has no signal that a command could handle.
  ...(process.platform === 'win32' ? [] : [CANCELLATION]),
];
