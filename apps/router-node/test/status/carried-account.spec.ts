/** Follows a real store's account through weeks of daily rounds, under the coordinator's schedule for carried totals. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { type WorkerFeature } from '@secagg/node-feature/worker';
import { type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { advanceSchedule, planCarried, type SpanSchedule } from '@secagg/protocol/internal/core/round/span-schedule';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { type RoundConfig } from '@secagg/schema';
import { createCarryError } from '@secagg/schema/internal/layout/carried-totals';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { readRoundSpans } from '@secagg/schema/internal/layout/spans';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { configSchema } from '../../src/config';
import { renderAccount } from '../../src/monitoring/account-summary';
import { checkLastRejection } from '../../src/monitoring/problems';
import { addOutcomes } from '../../src/store/observations/claims/outcomes';
import { observationSettings } from '../../src/worker/messages';
import { openObservationStore } from '../../src/worker/observation-store';

/** The node's daily requests for each model. Their sums show which models a count includes. */
const DAILY = { busy: 100, never: 1, weekly: 10 };
type Model = keyof typeof DAILY;
const MODELS = Object.keys(DAILY) as Model[];
const minimum = { routers: 3, requests: 400, measures: {} };
const layout = createSignedLayout({ pairs: { models: MODELS, maxRequests: 2500, quotas: true, minimum, carry: true } });
const fields = buildSignedFields(layout);
const keys = MODELS.map((model) => `${model}:general`);
/** A Thursday, just after the start of a week. */
const START_MS = Date.UTC(2026, 0, 1, 0, 5);

interface Day {
  /** By default, `busy` opens in every round, and `weekly` if it is carried. */
  readonly opens?: readonly Model[];
  readonly outcome?: 'missed' | 'abandoned';
  /** The rounds that the announcement exempts this node from, or omits. */
  readonly without?: number;
  readonly omits?: number;
}

const cleanups: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

async function startNode(settings: { requestsPerRequester?: number } = {}) {
  let nowMs = START_MS;
  const random = unsafeSeededRandom('carried account');
  const fleet = new LocalFleet({
    routers: 4,
    committee: { size: 1, threshold: 1 },
    random,
    nowMs,
    policy: { protocol_versions: [1, 3, 4, 5] },
    cluster: { layout, privacy_units: ['request'], periods: { min_ms: DAY_MS } },
  });
  const [{ identity }] = fleet.routers;
  const dataDir = mkdtempSync(join(tmpdir(), 'secagg-carried-'));
  const paths = { dataDir, identityKeyFile: 'unused', authorityKeyFile: 'unused' };
  const config = observationSettings(
    configSchema.parse({
      id: 'r',
      cluster: 'ab'.repeat(16),
      coordinatorUrl: 'https://c.example',
      ...paths,
      ...settings,
    }),
  );
  let sent: Float64Array = new Float64Array();
  const recorder: WorkerFeature = {
    apply(event) {
      if (event.kind === 'contributed') sent = event.vector;
    },
  };
  const rounds = new Map<string, KnownRound>();
  const open = async () => {
    const options = { config, identity, storeKey: new Uint8Array(32).fill(1), aliases: NO_ALIASES };
    const opened = await openObservationStore(
      options,
      () => ({ recorder }),
      () => nowMs,
    );
    await opened.setSignedPairs(layout.pairs);
    await opened.setPeriodTerms({ minMs: DAY_MS, layout });
    await opened.learnRounds({ added: [...rounds.values()], kept: [...rounds.keys()] });
    return opened;
  };
  let store = await open();
  cleanups.push(async () => {
    await store.close();
    rmSync(dataDir, { recursive: true });
  });
  let schedule: SpanSchedule | undefined;
  const missed = new Set<number>();
  /** The node's requests in all decrypted sums. */
  let decrypted = 0;

  function announce({ without, omits }: Day) {
    const lacks = (index: number, round: number): boolean =>
      round === omits ||
      (index === 0 && (round === without || missed.has(round) || 'requestsPerRequester' in settings));
    const retained = fleet.routers.map(
      ({ identity: { id } }, i) => [id, { has: (r: number) => !lacks(i, r) }] as const,
    );
    const startMs = nowMs - DAY_MS;
    const next = { layout: { keys, fields }, startMs, nowMs };
    const carried = planCarried(schedule, next, { retained: new Map(retained), quorum: 3 });
    const privacy = { unit: 'request', rho: 0.001, assumedColluders: 1, deltaInverse: 1_000_000 } as const;
    const sizes = { maxRequestsPerRouter: 2500, minParticipantsPerGroup: 4, maxParticipants: 4, groups: 1 };
    const plan = {
      keys: [],
      fields: [],
      ...sizes,
      combination: 'sum',
      privacy,
      sendDelayMs: 0,
      durationMs: 1000,
    } as const;
    fleet.startEpoch(nowMs);
    const { key } = fleet.announce({ ...plan, startMs, ...(carried && { carried }) }, nowMs);
    const { verified } = fleet.coordinator.state.rounds.get(key) as RoundState;
    fleet.coordinator.state.rounds.delete(key);
    return { key, verified };
  }

  function publish(round: RoundConfig, { opens, outcome }: Day): KnownRound & { source: { sums: Float64Array } } {
    const times = readRoundSpans(round);
    const sums = new Float64Array(keys.length * fields.length);
    for (const [k, model] of MODELS.entries()) {
      if (!(opens?.includes(model) ?? (model === 'busy' || (model === 'weekly' && times.spans?.[keys[k]])))) continue;
      sums[k * fields.length] = 1e6 * fields[0].scale;
      if (!outcome) decrypted += sent[k * fields.length] / fields[0].scale;
    }
    schedule = advanceSchedule(schedule, round, 4, sums);
    const source = { kind: 'sums', layout: round.layout, sums, noiseVariance: 4 } as const;
    const header = { cluster: round.cluster, round: round.round, timeMs: round.deadline_ms, participants: 4 };
    return { ...header, ...times, isOfUse: true, isOurs: !outcome, layout: round.layout, source };
  }

  async function runDay(day: Day = {}): Promise<void> {
    nowMs += DAY_MS / 2;
    const rows = MODELS.flatMap((model) =>
      Array.from({ length: DAILY[model] }, () => ({ model, task: 'general', success: true, latency_s: 1 })),
    );
    const body = new TextEncoder().encode(JSON.stringify(rows));
    await store.accept({ contentType: 'application/json', body, bounds: DEFAULT_BOUNDS });
    nowMs += DAY_MS / 2;
    const { key, verified } = announce(day);
    const announced = { announcement: verified.announcement, epoch_certificate: verified.epoch.certificate };
    if (day.outcome !== 'missed')
      await store.prepare({ open: announced, secretKey: identity.secretKey, seenAtMs: nowMs });
    const known = publish(verified.config, day);
    if (day.outcome) missed.add(known.round);
    if (day.outcome === 'abandoned') return store.settleClaim({ roundKey: key, outcome: 'abandoned' });
    await store.learnRounds({ added: [known], kept: [...rounds.set(key, known).keys()] });
    const published = { layout: known.layout, sums: known.source.sums };
    if (!day.outcome) await store.settleClaim({ roundKey: key, outcome: 'published', published });
  }

  return {
    runDay,
    async runDays(count: number): Promise<void> {
      for (let day = 0; day < count; day++) await runDay();
    },
    /** Checks the published requests against the vectors that the node has sent. */
    async readAccount() {
      const account = renderAccount(await store.describeAccount(), { nextRoundMs: undefined, obstacle: undefined });
      const outcomes = addOutcomes(...account.periods.map((period) => period.outcomes));
      expect(outcomes.published).toBe(decrypted);
      expect(account.carried?.requests).toBe(outcomes.carried);
      return { ...account, outcomes };
    },
    readNote: async (reason: string) => (await store.status()).notes.find((note) => note.reason === reason),
    discardTotals: () => store.setPeriodTerms(undefined),
    async restart(forgottenRounds = 0): Promise<void> {
      await store.close();
      for (const key of [...rounds.keys()].slice(0, forgottenRounds)) rounds.delete(key);
      store = await open();
    },
  };
}

it('carries closed requests until the round that it has predicted', async () => {
  const node = await startNode();
  await node.runDays(6);
  expect(await node.readAccount()).toMatchObject({
    outcomes: { published: 600, carried: 66 },
    carried: {
      summary: '66 requests stayed encrypted, and are tried again by the first round from 2026-01-08 00:00 UTC.',
    },
  });
  expect((await node.readNote('requests_encrypted'))?.detail).toMatch(
    /11 of this node's 111 .* carries them to a later/,
  );

  await node.restart();
  await node.runDay();
  const { outcomes, periods } = await node.readAccount();
  expect(outcomes).toEqual({ published: 770, encrypted: 7 });
  expect(periods.map((period) => period.outcomes)).toEqual(new Array(7).fill({ published: 110, encrypted: 1 }));
  expect((await node.readNote('requests_encrypted'))?.detail).toMatch(
    /omits 1 of this node's 111 requests of that period;/,
  );

  await node.runDays(2);
  expect((await node.readAccount()).carried?.attempts).toEqual([
    { by: '2026-01-15T00:00:00.000Z', requests: 20 },
    { by: '2026-02-05T00:00:00.000Z', requests: 2 },
  ]);
  await node.runDays(25);
  expect((await node.readAccount()).outcomes.carried).toBe(6 * 10 + 27);
  await node.runDay({ opens: MODELS });
  expect((await node.readAccount()).outcomes).toEqual({ published: 35 * 111 - 7, encrypted: 7 });
});

it('states the later time if it lacks the earlier rounds', async () => {
  const node = await startNode();
  await node.runDays(3);
  await node.restart(1);
  expect((await node.readAccount()).carried?.attempts).toEqual([{ by: '2026-01-29T00:00:00.000Z', requests: 33 }]);
});

it.each<[string, number, Day, object]>([
  ['their pair opens alone', 3, { opens: ['busy', 'weekly'] }, { published: 410, encrypted: 30, carried: 4 }],
  ['a missed round opens their pair', 3, { opens: ['weekly'], outcome: 'missed' }, { encrypted: 30, carried: 3 }],
  ['the node misses their attempt', 6, { outcome: 'missed' }, { published: 600, encrypted: 66 }],
  ['the coordinator omits their round', 6, { omits: 2 }, { published: 760, encrypted: 17 }],
  ['the node is exempt from their round', 6, { without: 2 }, { published: 760, encrypted: 17 }],
  ['their attempt has no outcome', 6, { outcome: 'abandoned' }, { published: 600, abandoned: 177 }],
])('ends carrying requests if %s', async (_, days, day, expected) => {
  const node = await startNode();
  await node.runDays(days);
  await node.runDay(day);
  const { missed_round: _missed, ...outcomes } = (await node.readAccount()).outcomes;
  expect(outcomes).toEqual({ published: 100 * days, ...expected });
});

it('counts discarded totals as encrypted', async () => {
  const node = await startNode();
  await node.runDays(2);
  await node.discardTotals();
  expect((await node.readAccount()).outcomes).toEqual({ published: 200, encrypted: 22 });
});

it('reports that a node with a limit per requester carries nothing', async () => {
  const node = await startNode({ requestsPerRequester: 5 });
  await node.runDays(2);
  expect((await node.readAccount()).outcomes).toEqual({ published: 200, encrypted: 22 });
  expect(await node.readNote('carries_nothing')).toBeDefined();
  expect((await node.readNote('requests_encrypted'))?.detail).not.toContain('carries');
});

it('explains a round that the node declined for lack of totals', () => {
  const { code, details, message } = createCarryError(9, 'it has not retained round 4');
  const status = {
    last_refusal: { round: 9, code, check: details.check as string, problem: message },
    participations: [],
  };
  expect(
    checkLastRejection(status, { wasLate: false, hadWrongClock: false, wasSuperseded: false }, undefined),
  ).toMatchObject([
    { reason: 'totals_missing', severity: 'note', detail: expect.stringContaining('has not retained round 4') },
  ]);
});
