/** Checks that the remedies of a condition with several causes fit the actual cause. */
import { type Condition } from '@secagg/conditions/condition';
import { dominatesMeasure } from '../worker/diagnostics/contribution-conditions';
import { adviseOnMissedRound, type MissedRound } from './missed-round-advice';
import { requestsExpired } from './period-conditions';
import { roundSkipped } from './round-conditions';

const listTexts = ({ remedies }: Condition): string[] => remedies.map(({ text }) => text);

it.each([
  ['missed_period', 'if the node was down'],
  ['unlisted', 'aliasesFile'],
  ['displaced', 'either signals or observations'],
  ['retention', 'observationRetentionHours'],
  ['abandoned', 'outcome of that round'],
  ['stale', 'clock'],
])('advises only on the cause of requests that expired as %s', (reason, advice) => {
  expect(listTexts(requestsExpired({ lastAt: '', counts: [[reason, 50]] }))).toEqual([expect.stringContaining(advice)]);
});

it.each([
  [['scores', 'costs'], ['the scores and costs are confidential, omit them']],
  [['latencies', 'outcomes'], ['report no requests of m:chat']],
  [
    ['costs', 'latencies'],
    ['the costs are confidential, omit them', 'report no requests of m:chat'],
  ],
])('advises omitting only the optional values among %j', (nouns, advice) => {
  expect(listTexts(dominatesMeasure([{ name: 'm:chat', nouns }]))).toEqual(
    advice.map((text) => expect.stringContaining(text)),
  );
});

it('advises a new node to wait after it skips a round', () => {
  const condition = roundSkipped({ round: 3, problem: 'it is new', code: 'policy', isExpected: true });
  expect(condition.detail).toContain('it is new');
  expect(listTexts(condition)).toEqual([expect.stringMatching(/^wait /)]);
});

it('advises the retry, then `durationMs`, and then `prepareMs` after a missed slot', () => {
  const condition = roundSkipped({ round: 3, problem: 'it was late', code: 'slot_missed', isExpected: false });
  expect(listTexts(condition).join('\n')).toMatch(/retry.*\n.*durationMs.*\n.*prepareMs.*never tune/);
});

it.each<[string, Omit<MissedRound, 'round'>]>([
  ['too few contributions', { cause: 'group_too_small' }],
  ['too few members', { cause: 'unusable' }],
  ['had acknowledged', { cause: 'receipt_not_honoured' }],
  ['maxParticipants', { cause: 'left_out', deliveryError: { code: 'round_full', details: {} } }],
  ['error code revoked', { cause: 'left_out', deliveryError: { code: 'revoked', details: {} } }],
  ['status 413', { cause: 'left_out', deliveryError: { code: 'malformed', details: { foreign: true, status: 413 } } }],
  [
    'its limit',
    { cause: 'left_out', deliveryError: { code: 'unavailable', details: { dropped: true, advice: 'its limit' } } },
  ],
  ['connection, load and clock', { cause: 'left_out', deliveryError: { code: 'stale_round', details: {} } }],
])('mentions "%s" for a round that left out the node', (advice, missed) => {
  expect(adviseOnMissedRound({ round: 3, ...missed }).text).toContain(advice);
});
