/**
 * Imports other cohorts' totals, signed by the parent, as evidence for priors (docs/design/annex.md,
 * "Totals of cohorts").
 */
import { ParentClient, type RouterNodeStatus } from '@secagg/client';
import { backoffDelay, pause } from '@secagg/coordinator-api/http/backoff';
import { readTokenFile } from '@secagg/host/key-file';
import { failureFields } from '@secagg/host/logs';
import { settingName } from '@secagg/host/settings/setting';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { cellOf } from '@secagg/priors/internal/combine';
import { type Total, TOTALS } from '@secagg/schema/internal/messages/total';
import { listNoiseByKey, noiseOf, openTotal } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { bitOf } from '@secagg/protocol/internal/core/round/decision';
import { SecaggError } from '@secagg/schema';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type RoutingHost } from '../host';
import { TASKS } from '../tasks';

const BACKOFF = { firstMs: 1_000, mostMs: 5 * MINUTE_MS };

type Follower = Pick<
  RoutingHost,
  'config' | 'environment' | 'log' | 'metrics' | 'now' | 'tasks' | 'totals' | 'waitForFleet'
>;

/** Polls the parent for totals until the signal is aborted. Returns immediately if no parent is configured. */
export async function followTotals(host: Follower, signal: AbortSignal): Promise<void> {
  const { parentUrl: url, parentKey, parentTokenFile: file, groupAccess } = host.config;
  if (url === undefined || parentKey === undefined) return;
  const token = file === undefined ? undefined : readTokenFile(settingName('parentTokenFile'), file, groupAccess);
  const client = new ParentClient({ url, token, environment: host.environment });
  try {
    await follow(host, client, Buffer.from(parentKey, 'hex'), signal);
  } finally {
    await client.close();
  }
}

async function follow(host: Follower, client: ParentClient, key: Uint8Array, signal: AbortSignal): Promise<void> {
  const { totals, config, log, metrics, tasks } = host;
  const fleet = await host.waitForFleet(signal);
  let after = Math.max(0, ...totals.list());
  for (let failures = 0; !signal.aborted;) {
    try {
      const signed = await client.total({ after, without: fleet }, { signal });
      if (signed) {
        const total = restrictToCatalogue(totals.getCatalogue(), openTotal(key, signed));
        // An attacker on the network path could replay a total that the parent signed earlier.
        if (total.closed_ms <= after)
          throw new SecaggError(
            'stale_round',
            `the total closed at ${total.closed_ms}, which is not after the previous total (${after})`,
          );
        await acceptTotal(host, total, fleet).catch(async (error: unknown) => {
          // Skip only duplicates permanently. Other rejections may be caused by an attacker injecting a total that the
          // parent signed for another fleet.
          if (!(error instanceof SecaggError) || error.code !== 'duplicate') throw error;
          log.warn(failureFields(error), 'skipped a duplicate total of other cohorts');
          await pause(BACKOFF.firstMs, signal);
        });
        after = Math.max(after, total.closed_ms);
      }
      failures = 0;
      tasks.recordSuccess(TASKS.totals);
      // The parent does not support long polling, so that it can serve a million nodes.
      // eslint-disable-next-line no-restricted-properties -- jitter
      if (!signed) await pause(config.parentPollMs * (0.5 + Math.random()), signal);
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof SecaggError)) throw error;
      failures += 1;
      if (error.details.unreachable !== true) metrics.messageRefused(error.code);
      tasks.recordFailure(TASKS.totals, error);
      // eslint-disable-next-line no-restricted-properties -- jitter
      await pause(backoffDelay(BACKOFF, failures, Math.random()), signal);
    }
  }
}

/** Restricts a total to the keys in the catalogue, because other cohorts' catalogues can be arbitrarily long. */
function restrictToCatalogue(catalogue: readonly string[] | undefined, total: Total): Total {
  if (!catalogue) return total;
  const listed = new Set(catalogue);
  const width = total.fields.length;
  const positions = total.keys.flatMap((key, k) => (listed.has(key) ? k : []));
  return {
    ...total,
    keys: positions.map((k) => total.keys[k]),
    rounds: total.rounds.map((round) =>
      round.closed ? { ...round, closed: selectBits(round.closed, positions) } : round,
    ),
    sums: total.sums.filter((_, i) => listed.has(total.keys[Math.floor(i / width)])),
  };
}

function selectBits(bitmap: Uint8Array, positions: readonly number[]): Uint8Array {
  const selected = new Uint8Array(Math.ceil(positions.length / 8));
  for (const [i, position] of positions.entries()) if (bitOf(bitmap, position)) selected[i >> 3] |= 1 << (i & 7);
  return selected;
}

/**
 * Stores a total as evidence for priors.
 * @throws SecaggError `wrong_config` if it includes rounds of this fleet, or `duplicate` if one of its rounds has
 * already been counted
 */
export async function acceptTotal(
  { totals, now, log }: Pick<Follower, 'totals' | 'now' | 'log'>,
  total: Total,
  fleet: string,
): Promise<void> {
  const { rounds } = total;
  if (rounds.some((round) => round.fleet === fleet))
    throw new SecaggError('wrong_config', "the total includes rounds of this node's own fleet");
  await totals.add(toEvidence(total, now()), rounds);
  log.info({ cohorts: new Set(rounds.map((round) => round.fleet)).size, rounds: rounds.length }, 'total accepted');
}

/** Converts a total to evidence. The time is capped at now, so that it ages even if the parent's clock is ahead. */
function toEvidence(total: Total, nowMs: number): KnownRound {
  const { closed_ms: closedMs, keys, fields, rounds } = total;
  const layout = { keys, fields };
  const noiseByKey = listNoiseByKey(total);
  const evidence = {
    cluster: TOTALS,
    round: closedMs,
    timeMs: Math.min(closedMs, nowMs),
    participants: rounds.reduce((sum, { participants }) => sum + participants, 0),
    layout,
    source: {
      kind: 'sums',
      layout,
      sums: Float64Array.from(total.sums),
      noiseVariance: noiseOf(total),
      rounds: rounds.length,
      ...(noiseByKey && { noiseByKey }),
    } as const,
  };
  const isOfUse = keys.some((key) => {
    const cell = cellOf(evidence, key);
    return cell?.kind === 'measured' && !cell.isWithheld;
  });
  return { ...evidence, isOfUse, isOurs: false };
}

export function describeTotals({ config, totals }: Follower): RouterNodeStatus['totals'] {
  if (config.parentUrl === undefined) return null;
  const times = totals.list();
  return { kept: times.length, newest: times.length === 0 ? null : new Date(times[0]).toISOString() };
}
