/** The committee decrypts an optional measure only if more than one router supplied it, whatever the coordinator does. */
import { pack, unpack } from '@secagg/crypto/internal/pad/words';
import { type AnswerBody, type Bytes, type Transcript } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { answerBodyMessage } from '@secagg/schema/internal/messages/round';
import { auditTranscript } from '../src';
import { auditPresence, runSteps } from '../src/auditor/audit-round';
import { assemblePresence } from '../src/core/coordinator/transcripts';
import { publishedResult } from '../src/core/result/published-result';
import { applyMinimums, type VerifiedPresence } from '../src/core/round/openings';
import { type LocalRouter } from '../src/local/local-router';
import { MinimumRound, REQUESTS } from './support/minimum-round';
import { askForAll, readPresence } from './support/request-pieces';
import { catchCode, quietFleet } from './support/scenario';

const CAP = 60;
/** The routers that report each optional value of a model. Only the first router uses `rare`. */
const SUPPLIERS = {
  lone: { quality: [1], cost: [1], speed: [1] },
  mixed: { quality: [2], cost: [0, 4], speed: [] },
  rare: { quality: [0], cost: [0], speed: [0] },
  shared: { quality: [0, 1], cost: [1, 2, 3], speed: [3, 4] },
};

class MeasureRound extends MinimumRound {
  constructor(maxScores?: number, isHidden = false) {
    const measures = { quality: CAP, cost: CAP, speed: CAP };
    const minimum = { routers: 3, requests: REQUESTS, measures, ...(isHidden && { hides_counts: true as const }) };
    const pairs = { models: Object.keys(SUPPLIERS), maxRequests: 100, minimum, quotas: true, maxScores };
    const layout = createSignedLayout({ measures: ['success', 'latency', 'quality', 'cost', 'speed'], pairs });
    super(
      quietFleet(4, 2, 5, { policy: { protocol_versions: [1, 5] }, cluster: { privacy_units: ['request'], layout } }),
    );
  }

  override createVector(router: LocalRouter): Float64Array {
    const r = this.fleet.routers.indexOf(router);
    const rows = Object.entries(SUPPLIERS).flatMap(([model, { quality, cost, speed }]) =>
      Array.from({ length: model === 'rare' && r > 0 ? 0 : 100 }, (_, i) => ({
        ...{ model, task: 'general', success: true, latency_s: 2 },
        ...(quality.includes(r) && i < CAP && { quality: 0.2 }),
        ...(cost.includes(r) && { tokens: 1000, cost_usd: 0.011 }),
        ...((speed as number[]).includes(r) && { output_tokens: 128 }),
      })),
    );
    return accumulate(this.config.layout, rows).vector;
  }

  /** Lists the fields of each model that any piece unmasks. */
  listFields(pieces: readonly { readonly words: Bytes }[]): Record<string, string> {
    const { keys, fields } = this.config.layout;
    const masks = pieces.map(({ words }) => unpack(words, 48, this.dimension));
    const list = (k: number) => fields.filter((_, f) => masks.some((words) => words[k * fields.length + f] !== 0));
    return Object.fromEntries(
      keys.map((key, k) => [key.split(':')[0], [...new Set(list(k).map(({ name }) => name))].sort().join(' ')]),
    );
  }

  /** Adds to one word of the lone pair in a packed vector. */
  shift(packed: Bytes, bits: number, name: string, units: number): Bytes {
    const words = unpack(packed, bits, this.dimension);
    words[this.config.layout.fields.findIndex((field) => field.name === name)] += units;
    return pack(words, bits);
  }
}

const join = (...names: string[]): string => [...new Set(names)].sort().join(' ');

describe.each([
  ['a count of its own', undefined, 'quality_presence', false],
  ['the limited count of scores', CAP, 'quality_samples', false],
  ['a hidden count of its own', undefined, 'quality_presence', true],
  ['the hidden count of scores', CAP, 'quality_samples', true],
])('if quality has %s', (_, maxScores, qualityCount, isHidden) => {
  const round = new MeasureRound(maxScores, isHidden).contribute().openPresence();
  const first = readPresence(round);
  const second = readPresence(round.openPresence(undefined, 2));
  const { transcript } = round.finish();
  const counts = ['presence', qualityCount, 'cost_presence', 'speed_presence'];
  const required = [...(isHidden ? ['presence'] : counts), 'samples', 'successes', 'latency_knot'];
  const revealed = {
    lone: join(...required),
    mixed: join(...required, 'cost_presence', 'cost_knot'),
    rare: isHidden ? '' : 'presence',
    shared: join(...required, ...counts, 'quality', 'quality_samples', 'cost_knot', 'speed_knot'),
  };

  it('reveals presence, then the counts of open pairs, then open measures', () => {
    const forOpenPairs = (text: string) => ({ lone: text, mixed: text, rare: 'presence', shared: text });
    expect(round.listFields(first.pieces)).toEqual(forOpenPairs('presence'));
    expect(round.listFields(second.pieces)).toEqual(forOpenPairs(join(...counts)));
    expect(round.listFields(transcript.pieces)).toEqual(revealed);
  });

  it('lists each closed measure with its reason, and publishes the others', () => {
    const { signal, details, withheld } = publishedResult(round.audit());
    expect(withheld.map(({ key, measure, reason }) => `${key} ${measure} ${reason}`)).toEqual([
      'lone:general quality_score few_suppliers',
      'lone:general cost_efficiency few_suppliers',
      'lone:general speed_p50 few_suppliers',
      'mixed:general quality_score few_suppliers',
      'mixed:general speed_p50 few_suppliers',
      'rare:general undefined few_routers',
    ]);
    expect(Object.keys(signal.reward_signals['lone:general'])).toEqual([
      'success_rate',
      'avg_latency',
      'total_samples',
    ]);
    expect(signal.reward_signals['mixed:general'].cost_efficiency).toBeCloseTo(11e-6, 5);
    expect(signal.reward_signals['shared:general'].quality_score).toBeCloseTo(0.2, 1);
    expect(details['shared:general'].speed_p50).toBeGreaterThan(50);
  });

  it('publishes the words that the model of a round retains', () => {
    const [{ size, values }] = round.audit().sums;
    const model = new Float64Array(round.dimension);
    for (const router of round.fleet.routers) round.createVector(router).forEach((units, i) => (model[i] += units + 1));
    applyMinimums(round.config, size, model);
    expect(Array.from(values, Boolean)).toEqual(Array.from(model, Boolean));
  });

  it('accepts no transcript in place of another', () => {
    const { publicKey } = round.fleet.authority;
    expect(catchCode(() => auditTranscript(publicKey, second))).toBe('no_decision');
    expect(catchCode(() => runSteps(auditPresence(publicKey, transcript)))).toBe('no_decision');
    const answers = [...second.answers, ...first.answers];
    expect(catchCode(() => runSteps(auditPresence(publicKey, { ...second, answers })))).toBe('no_decision');
  });

  it('answers only the opening that follows the audited one', () => {
    const request = (presence: Transcript, claimed: number) =>
      round.listFields((askForAll(round, 0, presence, claimed) as AnswerBody).pieces).shared;
    expect(request(first, 2)).toBe(join(...counts));
    expect(request(second, 1)).toBe(join(...counts));
    expect(request(second, 2)).toBe(revealed.shared);
  });

  it('rejects a higher count from the coordinator', () => {
    const sums = [
      { group: 0, words: round.shift(second.sums[0].words, round.config.layout.word_bits, qualityCount, 1e7) },
    ];
    expect(askForAll(round, 0, { ...second, sums }, 2)).toBe('sum.recomputed');
    const [piece, ...others] = second.pieces;
    const pieces = [{ ...piece, words: round.shift(piece.words, 48, qualityCount, -1e7) }, ...others];
    expect(askForAll(round, 0, { ...second, sums, pieces }, 2)).toBe('piece.agreed');
  });

  it('rejects a published sum that retains a closed count', () => {
    const words = round.shift(transcript.sums[0].words, round.config.layout.word_bits, qualityCount, 1);
    expect(() =>
      auditTranscript(round.fleet.authority.publicKey, { ...transcript, sums: [{ group: 0, words }] }),
    ).toThrow();
  });
});

describe('the opening of the counts', () => {
  const round = new MeasureRound().contribute().openPresence();
  const first = readPresence(round);
  const lateAnswers = [askForAll(round, 0), askForAll(round, 0, first)] as AnswerBody[];
  round.openPresence(undefined, 2);
  const { fleet, key } = round;
  const bare = assemblePresence(fleet.coordinator.state, key, undefined);
  const audit = (transcript: Transcript, earlier?: VerifiedPresence) =>
    runSteps(auditPresence(fleet.authority.publicKey, transcript, earlier));

  it('needs no ciphertexts after an audit of the same decision', () => {
    expect(bare.contributions.some(({ ciphertext }) => ciphertext)).toBe(false);
    expect(audit(bare, audit(first))).toEqual(audit(readPresence(round)));
  });

  it('needs the ciphertexts otherwise', () => {
    expect(catchCode(() => audit(bare))).toBe('not_found');
    expect(catchCode(() => audit(bare, { ...audit(first), decisionHash: new Uint8Array(32) }))).toBe('not_found');
  });

  it('ignores late answers to both earlier openings', () => {
    for (const answer of lateAnswers)
      fleet.coordinator.takeAnswer(key, answerBodyMessage.encode(answer), round.closeMs);
    expect([round.round.answers.size, round.round.liars.size]).toEqual([0, 0]);
  });

  it('is followed by the last opening if a member leaves', () => {
    expect(round.finish(fleet.members.slice(1)).listOpenModels()).toEqual(['lone', 'mixed', 'shared']);
  });
});
