/** Simulates a week of steady traffic and a round every six hours, through the real observation service. */
import { randomBytes } from 'node:crypto';
import { closeSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { type WorkerFeature } from '@secagg/node-feature/worker';
import { type RoundState } from '@secagg/protocol/internal/core/coordinator/state';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { REQUESTS_PER_PAIR } from '@secagg/schema/internal/layout/signed-pairs';
import { configSchema } from '../../src/config';
import { openFeatures } from '../../src/features/worker';
import { OBSERVATIONS_FILE } from '../../src/store/observations/observation-migrations';
import { getSampleLimits } from '../../src/store/observations/sample/sample-limits';
import { observationSettings } from '../../src/worker/messages';
import { openObservationStore } from '../../src/worker/observation-store';

const STEP_MS = 600_000;
const STEPS_PER_ROUND = 36;
const PERIOD_MS = STEPS_PER_ROUND * STEP_MS;
const ROUNDS = 28;
/** The model's success rate falls from 0.95 to 0.5 in the middle of this round's period. */
const CHANGE_ROUND = 14;

interface RoundRecord {
  readonly successRate: number;
  readonly expectedRate: number;
  readonly observations: number;
  readonly samplingRate: number;
  /** The number of stored rows when the round began. */
  readonly waiting: number;
  /** The size of the files, which is the most space that the store has needed so far. */
  readonly diskMb: number;
  /** The part of the database that is still in use after the round. */
  readonly retainedMb: number;
  /** The largest resident set during the round's period. */
  readonly memoryMb: number;
}

/** Reads the size of the pages in use from a checkpointed database's header (https://sqlite.org/fileformat.html). */
function readUsedBytes(path: string): number {
  const [file, header] = [openSync(path, 'r'), Buffer.alloc(100)];
  readSync(file, header);
  closeSync(file);
  const [pageSize, pages, freePages] = [header.readUInt16BE(16), header.readUInt32BE(28), header.readUInt32BE(36)];
  return (pages - freePages) * pageSize;
}

interface WeekOptions {
  /** Divides the rate of 200 requests a second, the limit on ids, and the limits of a store without quotas. */
  readonly scale: number;
  /** One request in this many has an id. */
  readonly idEvery: number;
  /** Whether the policy signs periods, and the limit and the quota of `--owners several`. */
  readonly quotas: boolean;
}

export async function simulateBusyWeek(
  dataDir: string,
  { scale, idEvery, quotas }: WeekOptions,
): Promise<RoundRecord[]> {
  let nowMs = Date.UTC(2026, 0, 1);
  const random = (length: number) => new Uint8Array(randomBytes(length));
  const maxRequests = quotas ? REQUESTS_PER_PAIR.several : Math.max(400, 10_000 / scale);
  const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests, quotas, proofs: quotas } });
  const fleet = new LocalFleet({
    routers: 3,
    committee: { size: 1, threshold: 1 },
    random,
    nowMs,
    policy: { protocol_versions: [1, 3, 4] },
    cluster: { layout, privacy_units: ['request'], ...(quotas && { periods: { min_ms: PERIOD_MS } }) },
  });
  const [{ identity }] = fleet.routers;
  const paths = { dataDir, identityKeyFile: 'unused', authorityKeyFile: 'unused' };
  const defaults = configSchema.parse({
    id: 'r',
    cluster: 'ab'.repeat(16),
    coordinatorUrl: 'https://coordinator.example',
    ...paths,
  });
  const limits = getSampleLimits(defaults);
  const config = observationSettings({
    ...defaults,
    ...(!quotas && {
      maxObservations: limits.maxObservations / scale,
      maxRequestsPerRound: limits.maxRequestsPerRound / scale,
    }),
    maxRememberedRequests: defaults.maxRememberedRequests / scale,
  });
  // The contribution is encrypted, so record the vector before the node adds noise.
  let vector: Float64Array = new Float64Array();
  const recorder: WorkerFeature = {
    apply(event) {
      if (event.kind === 'contributed') vector = event.vector;
    },
  };
  const service = await openObservationStore(
    { config, identity, storeKey: random(32), aliases: NO_ALIASES },
    (host, settings) => ({ ...openFeatures(host, settings), recorder }),
    () => nowMs,
  );
  await service.setSignedPairs(layout.pairs);
  if (quotas) await service.setPeriodTerms({ minMs: PERIOD_MS, layout });
  const plan = {
    keys: [],
    fields: [],
    maxRequestsPerRouter: maxRequests,
    minParticipantsPerGroup: 3,
    maxParticipants: 3,
    groups: 1,
    combination: 'sum',
    privacy: { unit: 'request', rho: 0.001, assumedColluders: 1, deltaInverse: 1_000_000 },
    sendDelayMs: 0,
    durationMs: 1000,
  } as const;

  let sent = 0;
  async function sendStep(failEvery: number): Promise<void> {
    for (let left = (200 * STEP_MS) / 1000 / scale; left > 0; left -= 5000) {
      const rows = Array.from({ length: Math.min(left, 5000) }, () => {
        const id = ++sent % idEvery === 0 ? `"id":"request-${sent}",` : '';
        return `{${id}"model":"m","task":"general","success":${sent % failEvery > 0},"latency_s":1}`;
      });
      const body = new TextEncoder().encode(`[${rows.join()}]`);
      const { answer } = await service.accept({ contentType: 'application/json', body, bounds: DEFAULT_BOUNDS });
      if (answer.accepted !== rows.length) throw new Error(`accepted ${answer.accepted} of ${rows.length} reports`);
    }
    nowMs += STEP_MS;
    await service.deleteExpired();
  }

  const records: RoundRecord[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    let memoryBytes = 0;
    for (let step = 0; step < STEPS_PER_ROUND; step++) {
      await sendStep(round + step / STEPS_PER_ROUND < CHANGE_ROUND + 0.5 ? 20 : 2);
      memoryBytes = Math.max(memoryBytes, process.memoryUsage.rss());
    }
    const { sampling, waiting } = await service.status();
    fleet.startEpoch(nowMs);
    const { key } = fleet.announce({ ...plan, ...(quotas && { startMs: nowMs - PERIOD_MS }) }, nowMs);
    const { verified } = fleet.coordinator.state.rounds.get(key) as RoundState;
    fleet.coordinator.state.rounds.delete(key);
    const open = { announcement: verified.announcement, epoch_certificate: verified.epoch.certificate };
    const { observations } = await service.prepare({ open, secretKey: identity.secretKey, seenAtMs: nowMs });
    await service.settleClaim({ roundKey: key, outcome: 'published' });
    const { fields } = verified.config.layout;
    const at = fields.findIndex(({ name }) => name === 'successes');
    records.push({
      successRate: (vector[at] / observations + fields[at].centre_units) / fields[at].scale,
      expectedRate: round < CHANGE_ROUND ? 0.95 : round === CHANGE_ROUND ? 0.725 : 0.5,
      observations,
      samplingRate: sampling.rate,
      waiting,
      diskMb: readdirSync(dataDir).reduce((sum, name) => sum + statSync(join(dataDir, name)).size, 0) / 2 ** 20,
      retainedMb: readUsedBytes(join(dataDir, OBSERVATIONS_FILE)) / 2 ** 20,
      memoryMb: memoryBytes / 2 ** 20,
    });
  }
  await service.close();
  return records;
}

/** Returns the largest value of the last two days, divided by the largest value of the second and third days. */
export function measureGrowth(records: readonly RoundRecord[], metric: 'diskMb' | 'memoryMb'): number {
  const peak = (from: number, to: number) => Math.max(...records.slice(from, to).map((record) => record[metric]));
  return peak(20, 28) / peak(4, 12);
}

/** Returns the largest error of a round's success rate, in standard errors of its sample. */
export const measureWorstError = (records: readonly RoundRecord[]): number =>
  Math.max(
    ...records.map(
      ({ successRate, expectedRate: p, observations }) =>
        Math.abs(successRate - p) / Math.sqrt((p * (1 - p)) / observations),
    ),
  );
