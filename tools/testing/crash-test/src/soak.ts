/**
 * Soak test: runs rounds on twelve nodes for several minutes while applying years' worth of changes. Nodes join, are
 * revoked and rotate their keys, and policies and committees are replaced. Resource usage must stay bounded.
 */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { count, type Counts, formatStack } from '@secagg/sandbox/report';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { fetchEpoch } from '@secagg/testbed/crashes/operator';
import { FleetChurn } from '@secagg/testbed/crashes/fleet-churn';
import { runRound } from '@secagg/testbed/crashes/run-round';
import { formatQuarters, growth } from '@secagg/testbed/growth';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { type CrashFixture } from './create-fixture';
import { type RunPlan } from './run-fleet';

const ROUTERS = 12;
const EPOCH_LIMIT_MS = 90_000;
/** Retention is short so that the coordinator's storage levels off quickly. */
const TRANSCRIPTS_MS = 120_000;
const MB = 2 ** 20;
/** The size of a full write-ahead log: the 1000 pages at which SQLite checkpoints, plus a margin. */
const FULL_LOG_BYTES = 4.5 * MB;

export const soak = (minutes: number): RunPlan => ({
  routers: ROUTERS,
  coordinator: { transcriptRetentionMs: TRANSCRIPTS_MS },
  // Epochs change during open rounds, and a busy machine can take several seconds to decide a round.
  nodes: { epochGraceMs: MINUTE_MS },
  async run(fixture) {
    const { draw, problems, rounds, fail, logProgress } = fixture;
    const life = new FleetChurn(fixture);
    const epochs = new Set<number>();
    const samples: Counts[] = [];
    const endMs = Date.now() + minutes * MINUTE_MS;
    let changes = 0;
    let changing: Promise<void> | undefined;
    const change = () =>
      life
        .change()
        .then(() => void (changes += 1))
        .catch((error: unknown) => fail(formatStack(error)))
        .finally(() => (changing = undefined));
    // A revoked node finds out only in the next round, so keep running rounds until the last change has completed.
    while ((Date.now() < endMs || changing !== undefined) && problems.length === 0) {
      if (Date.now() < endMs) changing ??= change();
      await runRound(fixture, draw.chance(0.9) ? 'ordinary' : draw.pick(['abort', 'transfer']));
      epochs.add(await fetchEpoch(fixture, EPOCH_LIMIT_MS));
      samples.push(...(await measure(fixture)));
      if (rounds.size % 25 === 0) logProgress(`${rounds.size} rounds, ${epochs.size} epochs, ${changes} changes`);
    }
    if (problems.length > 0) return;
    await life.rejoin();
    life.check();
    // These rounds were already checked when they finished.
    for (const finished of rounds.values()) finished.isReleased = true;
    for (const problem of growth(samples)) fail(problem);
    logProgress(`soak test with ${ROUTERS} nodes: ${rounds.size} rounds, ${epochs.size} epochs, ${changes} changes`);
    for (const line of formatQuarters(samples)) logProgress(line);
  },
});

/** Samples the fleet's resource usage. Returns no sample if a process is restarting. */
async function measure({ fleet, subjects }: CrashFixture): Promise<Counts[]> {
  const sample: Counts = {};
  for (const [name, { url }] of subjects) {
    if (url === undefined) return [];
    const text = await scrapeMetrics(url).catch(() => undefined);
    if (text === undefined) return [];
    const readMetric = (metric: string) => Number(new RegExp(`^${metric} (\\S+)$`, 'm').exec(text)?.[1]);
    const role = name === 'coordinator' ? name : 'node';
    count(sample, `${role} heap (MB)`, readMetric('nodejs_heap_size_used_bytes') / MB);
    count(sample, `${role} file descriptors`, readMetric('process_open_fds'));
    count(sample, `${role} disk (MB)`, getDirectorySize(fleet.dataDir(name)) / MB);
  }
  return [sample];
}

/**
 * Returns the size of a directory. Write-ahead logs count as full from the start, because they take minutes to reach
 * their steady size.
 */
const getDirectorySize = (folder: string): number =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).reduce((sum, name) => {
    const size = statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0;
    return sum + (name.endsWith('-wal') ? Math.max(size, FULL_LOG_BYTES) : size);
  }, 0);
