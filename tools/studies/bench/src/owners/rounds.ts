/** Measures what consecutive rounds of the recommended fleet cost the coordinator and the committee. */
import { getCpuSeconds } from '@secagg/fixtures/processes';
import { auditTranscript } from '@secagg/protocol';
import { applyMinimums } from '@secagg/protocol/internal/core/round/openings';
import { transcriptMessage } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { median } from '@secagg/testbed/measure';
import { type BenchFleet } from '../fleet';
import { prepareContributions } from '../http/contributions';
import { readMemoryMb } from '../memory';
import { connectRouters } from './fleet';

const TIMEOUT_MS = 300_000;
/** With 300 routers, this is about twice the number that opens a pair. */
const REQUESTS_PER_PAIR = 10;
const MIB = 1024 * 1024;

interface RoundCost {
  readonly coordinator_cpu_s: number;
  /** The CPU time of the busiest member, which also audits the transcript. */
  readonly member_cpu_s: number;
  readonly transcript_mb: number;
}

export interface FleetCost extends RoundCost {
  readonly coordinator_peak_mb: number;
  readonly member_peak_mb: number;
}

/** Returns the median cost of a round, and the peak memory over all rounds. Throws if any sum is incorrect. */
export async function measureRounds(fleet: BenchFleet, count: number, createdAtMs: number): Promise<FleetCost> {
  const rounds: RoundCost[] = [];
  while (rounds.length < count) {
    await connectRouters(fleet, createdAtMs);
    rounds.push(await measureRound(fleet));
  }
  const getMedian = (metric: keyof RoundCost): number => median(rounds.map((round) => round[metric]));
  return {
    coordinator_cpu_s: getMedian('coordinator_cpu_s'),
    member_cpu_s: getMedian('member_cpu_s'),
    transcript_mb: getMedian('transcript_mb'),
    coordinator_peak_mb: readMemoryMb(fleet.coordinator, 'VmHWM'),
    member_peak_mb: Math.max(...fleet.nodes.map((member) => readMemoryMb(member, 'VmHWM'))),
  };
}

async function measureRound(fleet: BenchFleet): Promise<RoundCost> {
  const { api, cluster, routers } = fleet;
  const readCpuSeconds = () => [fleet.coordinator, ...fleet.nodes].map(({ pid }) => getCpuSeconds(pid));
  const { round, ...open } = await fleet.startRound({ force: true });
  const config = roundConfigMessage.decode(open.announcement.body);
  const { keys } = config.layout;
  // No router uses the first pair. With a minimum, its noise must remain masked, except for its presence.
  const traffic = { keys: keys.slice(1), requests: REQUESTS_PER_PAIR * (keys.length - 1) };
  const { bodies, sum } = prepareContributions(fleet.view, open, routers, traffic);
  applyMinimums(config, routers.length, sum);
  // Exclude the wait for the proofs, which the routers of a real fleet build concurrently.
  const before = readCpuSeconds();
  await Promise.all(bodies.map((body) => api.contribute(cluster, round, body, { timeoutMs: TIMEOUT_MS })));
  await fleet.untilPublished(round);
  await fleet.waitFor('the attestations', 'member-0', TIMEOUT_MS, () =>
    api.outcome(cluster, round, { waitMs: 25_000 }),
  );
  const [coordinator, ...members] = readCpuSeconds().map((spent, i) => spent - before[i]);

  const transcript = await api.transcript(cluster, round);
  const audited = auditTranscript(fleet.authority.publicKey, transcript);
  if (audited.kind !== 'opened' || audited.sums[0].size !== routers.length || !audited.round.proofs())
    throw new Error(`expected round ${round} to open the sum of ${routers.length} contributions with proofs`);
  if (sum.some((value, i) => value !== audited.sums[0].values[i]))
    throw new Error('the published sum is not the sum of the vectors and noise that were sent');
  return {
    coordinator_cpu_s: coordinator,
    member_cpu_s: Math.max(...members),
    transcript_mb: transcriptMessage.encode(transcript).length / MIB,
  };
}
