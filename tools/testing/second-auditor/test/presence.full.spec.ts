/** Checks that both auditors reach the same verdict on rounds with a minimum of routers per pair. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { auditTranscript } from '@secagg/protocol';
import { splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { signDocument } from '@secagg/protocol/internal/core/wire/documents';
import { type RoundConfig, type Transcript, transcriptMessage } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { domainHash } from '../crypto.mjs';
import { deriveThreshold } from '../presence.mjs';
import { auditTwice, revealWord, runRound } from './verified-rounds';

/** The number of requests that each router has for a model. */
const USAGE = { lone: [0, 100, 0, 0], shared: [40, 0, 100, 40], two: [100, 100, 0, 0] };
const both = (verdict: string) => ({ first: verdict, second: verdict });

function run(input: 'requests' | 'signals', measures?: string[], hasMinimum = true, quotas = false) {
  const minimum = hasMinimum ? { routers: 3, requests: 40 } : undefined;
  const pairs = { models: Object.keys(USAGE), maxRequests: 100, minimum, quotas };
  const listRows = (r: number) =>
    Object.entries(USAGE).flatMap(([model, counts]) =>
      Array.from({ length: counts[r] }, () => ({
        model,
        task: 'general',
        success: true,
        latency_s: 2,
        output_tokens: 100,
      })),
    );
  const { fleet, round, transcript } = runRound({
    rho: 1,
    policy: { protocol_versions: [1, 5] },
    cluster: { verified_inputs: undefined, layout: createSignedLayout({ input, measures, pairs }) },
    plan: { keys: buildWatchKeys(['lone', 'two']) },
    encode: ({ config }, r) => accumulate(config.layout, listRows(r)).vector,
  });
  const result = publishedResult(auditTranscript(fleet.authority.publicKey, transcript) as OpenedRound);
  const audit = (changes: Partial<Transcript> = {}) =>
    auditTwice(splitTranscript(fleet.authority.publicKey, { ...transcript, ...changes }, result));
  return { fleet, round, transcript, result, audit };
}

const { fleet, round, transcript, result, audit } = run('requests');

it('accepts a round in which only the shared pair is open', () => {
  expect(audit()).toEqual(both('accepted'));
  expect(Object.keys(result.signal.reward_signals)).toEqual(['shared:general']);
  expect(result.withheld.filter(({ measure }) => !measure)).toEqual([
    { key: 'lone:general', reason: 'few_routers' },
    { key: 'two:general', reason: 'few_routers' },
  ]);
});

it('accepts such a round with signals', () => {
  expect(run('signals').audit()).toEqual(both('accepted'));
});

it.each(['requests', 'signals'] as const)('accepts such a round with quotas and %s', (input) => {
  const withQuotas = run(input, undefined, true, true);
  expect(withQuotas.audit()).toEqual(both('accepted'));
  expect(Object.keys(withQuotas.result.signal.reward_signals)).toEqual(['shared:general']);
});

it.each([true, false])('accepts a round with speed (minimum: %s)', (hasMinimum) => {
  const withSpeed = run('requests', ['success', 'latency', 'speed'], hasMinimum);
  expect(withSpeed.audit()).toEqual(both('accepted'));
  expect(withSpeed.result.details['shared:general'].speed_p50).toBeCloseTo(50, -1);
});

it('rejects the first opening as the transcript of the round', () => {
  expect(audit(transcriptMessage.decode(fleet.coordinator.presence(round.key)))).toEqual(both('no_decision'));
});

it('rejects a nonzero mask for a closed pair, although every member signed it', () => {
  expect(audit(revealWord({ fleet, round, transcript }, 'lone:general', 'samples'))).toEqual(both('wrong_answer'));
});

it.each<[string, Partial<RoundConfig['layout']>]>([
  ['fewer routers', { pair_minimum: { routers: 2, requests: 40 } }],
  ['fewer requests', { pair_minimum: { routers: 3, requests: 39 } }],
  ['more hidden counts', { pair_minimum: { routers: 3, requests: 40, hides_counts: true } }],
])('rejects an announcement whose minimum has %s than the policy', (_, changes) => {
  const config = { ...round.config, layout: { ...round.config.layout, ...changes } };
  const announcement = signDocument(roundConfigMessage, 'local', config, fleet.coordinator.context.identity.secretKey);
  expect(audit({ announcement })).toEqual(both('policy'));
});

it('derives the published thresholds and the hash of a first opening', () => {
  const file = JSON.parse(readFileSync(join(__dirname, '../../../../vectors/presence.json'), 'utf8'));
  const hash = domainHash('presence-decision', Buffer.from(file.decision_hash, 'hex'));
  expect(hash.toString('hex')).toBe(file.presence_hash);
  for (const { pair_minimum, size, variance, threshold } of file.cases) {
    const layout = { pair_minimum, fields: [{ name: 'presence', scale: file.scale }] };
    const privacy = { noise_variance_numerator: variance.numerator, noise_variance_denominator: variance.denominator };
    expect(deriveThreshold({ layout, privacy }, size)).toBe(BigInt(threshold));
  }
});
