/** Runs a node's intake, store and selection under signed pairs, with draws that the test chooses. */
import { type RewardObservation, type RoundConfig } from '@secagg/schema';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { listSignedKeys, sumPairLimits } from '@secagg/schema/internal/layout/signed-pairs';
import { type ObservationTables, openObservationTables } from '../../src/store/observations/observation-tables';
import { type SampleLimits } from '../../src/store/observations/sample/sample-limits';
import { chooseData } from '../../src/worker/rounds/choose-data';
import { RowAdder } from '../../src/worker/ingest/row-adder';

export interface DrawnRequest {
  readonly observation: RewardObservation;
  readonly servedModel?: string;
  readonly draw: number;
  readonly atMs: number;
}

export interface PairLimits {
  readonly pair: number;
  readonly node: number;
  readonly capacity: number;
  readonly requester?: number;
  readonly scoresPerPair?: number;
  readonly tasks?: string[];
  /** Enables periods. */
  readonly startMs?: number;
}

export class PairStore {
  readonly tables: ObservationTables;
  readonly config: RoundConfig;
  readonly sample: SampleLimits;
  private readonly adder: RowAdder;
  private current = { draw: 0, atMs: 0 };

  constructor(
    dataDir: string,
    private readonly limits: PairLimits,
  ) {
    const { pair, capacity, requester, startMs } = limits;
    this.sample = { maxObservations: capacity, maxRequestsPerRound: limits.node };
    const signed = createSignedLayout({ pairs: { models: ['a', 'b', 'c'], tasks: limits.tasks, maxRequests: pair } });
    const draw = (): number => this.current.draw;
    this.tables = openObservationTables({
      dataDir,
      hash: (id) => id,
      draw,
      requestsPerRequester: requester,
      ...this.sample,
    });
    this.tables.sample.setSignedPairs(signed.pairs);
    if (startMs !== undefined) this.tables.periods.setTerms({ minMs: 100, layout: signed });
    this.adder = new RowAdder(this.tables, () => this.current.atMs);
    const keys = listSignedKeys(signed.pairs!);
    const bounds = { max_requests_per_pair: pair, max_requests_per_router: sumPairLimits(keys, pair) };
    const layout = { keys, fields: buildSignedFields(signed), input: 'requests', ...bounds };
    this.config = { layout, start_ms: startMs, privacy: { unit: 'request', clip_norm: 2 ** 20 } } as RoundConfig;
  }

  /** Empties the store and reports each request in its own batch. */
  replay(requests: readonly DrawnRequest[]): void {
    this.tables.transaction(() => {
      this.tables.observations.clear();
      this.adder.sample.reset();
      for (const request of requests) {
        this.current = request;
        this.adder.add([{ kind: 'observation', observation: request.observation, servedModel: request.servedModel }]);
      }
    });
  }

  /** Also returns the latencies of the selected rows, by which tests identify them. */
  choose(scoresPerPair = this.limits.scoresPerPair): ReturnType<typeof chooseData> & { latencies: number[] } {
    const { node, requester = Number.MAX_SAFE_INTEGER } = this.limits;
    const { observations } = this.tables;
    const read = jest.spyOn(observations, 'read');
    const data = chooseData(this.tables, this, {
      requestsPerRequester: requester,
      maxRequests: node,
      scoresPerPair,
      nowMs: 0,
    });
    const [[ids]] = read.mock.calls;
    read.mockRestore();
    return { ...data, latencies: [...observations.read(ids)].map((row) => row.latency_s ?? NaN) };
  }
}
