/**
 * The option `--owners`, and the options for the terms of the recommended fleet (docs/reference/fleet.md, "The recommended fleet").
 *
 * Services never see this option, only its results in the policy. A later release can therefore recommend other values
 * without changing a running fleet.
 */
import { type Owners } from '@secagg/protocol/internal';
import {
  MAX_REQUESTS_PER_PAIR,
  MAX_ROUTERS_PER_PAIR,
  MAX_SCORES_PER_PAIR,
  REQUESTS_PER_PAIR,
  SCORES_PER_PAIR,
} from '@secagg/schema/internal';
import { groupedCount, oneOf, rejectValue } from '../../../base/parse';

export const ownersOption = [
  '--owners <one|several>',
  'how many organisations own the routers, which selects the limits and protections (initially several)',
  oneOf<Owners>('one', 'several'),
] as const;

export const requestsPerPairOption = [
  '--requests-per-pair <n>',
  'the most requests that a router counts for one model–task pair in a round ' +
    `(initially ${REQUESTS_PER_PAIR.several}; with --owners one, the most that quotas allow, up to ${REQUESTS_PER_PAIR.one})`,
  (text: string): number => {
    const limit = groupedCount(text);
    return limit <= MAX_REQUESTS_PER_PAIR ? limit : rejectValue(`at most ${MAX_REQUESTS_PER_PAIR}`);
  },
] as const;

export const maxScoresPerPairOption = [
  '--max-scores-per-pair <n|off>',
  'with quotas, the most scores that a router counts for one model–task pair in a round, so that no member decides ' +
    `its quality (initially ${SCORES_PER_PAIR}, and off with --owners one or --input signals)`,
  (text: string): number | 'off' => {
    if (text.trim().toLowerCase() === 'off') return 'off';
    const limit = /^\s*[1-9]/.test(text) ? groupedCount(text) : Infinity;
    return limit <= MAX_SCORES_PER_PAIR
      ? limit
      : rejectValue(`a whole number from 1 to ${MAX_SCORES_PER_PAIR}, or off`);
  },
] as const;

export const quotasOption = [
  '--quotas <state>',
  'on or off: whether nodes store each model–task pair separately, so that epsilon holds for busy ' +
    'routers; a change discards the current period (initially on)',
  oneOf('on', 'off'),
] as const;

export function parseRoutersPerPair(text: string): number {
  const routers = /^\s*\d+\s*$/.test(text) ? Number(text) : 0;
  if (routers >= 1 && routers <= MAX_ROUTERS_PER_PAIR) return routers;
  return rejectValue(`a whole number from 2 to ${MAX_ROUTERS_PER_PAIR}, or 1 for no minimum`);
}

export const minRoutersPerPairOption = [
  '--min-routers-per-pair <n>',
  'decrypt a model–task pair only if this many routers used it; 1 decrypts every pair ' +
    '(initially 3, or 4 with a 3-of-7 committee, and 1 with --owners one)',
  parseRoutersPerPair,
] as const;
