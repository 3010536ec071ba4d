/** Sends spans through the node's reader, writer and tables, without its service. */
import { hash } from 'node:crypto';
import { type IngestAnswer } from '@secagg/client';
import { createAliases, NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { createNames } from '@secagg/gateway-formats/names';
import { formatSettings } from '@secagg/gateway-formats/settings';
import { DEFAULT_BOUNDS } from '@secagg/gateway-formats/value-counts';
import { Jobs } from '@secagg/host/threads/jobs';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import * as z from 'zod';
import { PlaceTable } from '../../src/store/observations/sample/place-table';
import { QuotaSampler } from '../../src/store/observations/sample/quota-sampler';
import { RankingIds } from '../../src/store/observations/sample/ranking-ids';
import { createIngestStore } from '../../src/worker/ingest/ingest-store';
import { OpenBatches } from '../../src/worker/ingest/open-batch';
import { ReportWriter } from '../../src/worker/ingest/report-writer';
import { sumsIn } from './own-sums';
import { openRoutingTables, type RoutingTables } from './routing-tables';
import { readWaiting } from './stored-observations';

export const NOW_MS = 1_800_000_000_000;
/** Marks a call as one of the node's own comparisons. */
export const OWN_TAG = 'own tag';
const MAX_ROWS = 10_000;

/** The sorted outcomes of each model that has any. */
export type OutcomesByModel = Record<string, string[]>;

export class SpanStore {
  readonly rankingIds = new RankingIds(new Uint8Array(32).fill(1));
  readonly tables: RoutingTables;
  private readonly writer: ReportWriter;
  private readonly batches: OpenBatches;

  constructor(dataDir: string, maxRememberedRequests?: number) {
    const now = (): number => NOW_MS;
    const { rankingIds } = this;
    const settings = z.object(formatSettings).parse({ countRateLimits: false });
    const names = createNames(createAliases(NO_ALIASES), settings, () => false);
    this.tables = openRoutingTables({
      dataDir,
      hash: (text) => hash('sha256', text),
      rankingIds,
      maxRememberedRequests,
      maxObservations: MAX_ROWS,
      now,
    });
    this.writer = new ReportWriter(this.tables, new Jobs(), now);
    this.batches = new OpenBatches(
      { ...settings, hasOwnTag: (field) => field === OWN_TAG },
      names,
      createIngestStore({ tables: this.tables, writer: this.writer, now }),
    );
  }

  async send(spans: readonly object[]): Promise<IngestAnswer> {
    const body = Buffer.from(JSON.stringify({ resourceSpans: [{ scopeSpans: [{ spans }] }] }));
    const start = { source: 'traces', format: 'json', bounds: DEFAULT_BOUNDS } as const;
    const { result } = await this.batches.step({ id: 0, start, pieces: [body], end: 'whole' });
    if (!result || result.problem) throw new Error(`the store rejected the body: ${result?.problem?.message}`);
    return result.answer;
  }

  /** Adopts a policy that gives each of these models a quota. */
  signQuotas(models: readonly string[]): void {
    const { pairs } = createSignedLayout({ measures: ['success'], pairs: { models, maxRequests: 100, quotas: true } });
    this.tables.sample.setSignedPairs(pairs);
  }

  /** Returns what the next round would count. */
  readWaiting(): OutcomesByModel {
    const outcomes: OutcomesByModel = {};
    for (const { model, success } of this.selectRows())
      outcomes[model] = [...(outcomes[model] ?? []), success ? 'success' : 'failure'].sort();
    return outcomes;
  }

  /** Returns what the node's own statistics count. */
  readOwn(): OutcomesByModel {
    const outcomes: OutcomesByModel = {};
    for (const [key, { requests, successes }] of Object.entries(sumsIn(this.tables))) {
      const list = [
        ...Array<string>(requests - successes).fill('failure'),
        ...Array<string>(successes).fill('success'),
      ];
      if (list.length > 0) outcomes[key.split(':')[0]] = list;
    }
    return outcomes;
  }

  listProblems(): string[] {
    return this.writer.rows.diagnostics.tracers.check(NOW_MS).map(({ reason }) => reason);
  }

  private selectRows(): ReturnType<typeof readWaiting> {
    const { observations, sample, shared } = this.tables;
    const { sampler } = sample;
    if (!(sampler instanceof QuotaSampler))
      return readWaiting(
        this.tables,
        observations.waitingByKey(MAX_ROWS).map(([key]) => key),
      );
    const rows = new PlaceTable(shared.database).listGroups().flatMap((group) => sampler.select(group).rows);
    return [...observations.read(rows.map(({ id }) => id))];
  }
}
