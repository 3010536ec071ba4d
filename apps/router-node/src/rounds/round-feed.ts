/** Sends verified rounds to the store's thread, where the trial and the features read them. */
import { type KnownRound } from '@secagg/node-feature/core-types';
import { ofRoundKey, roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { type Node } from '../node';
import { type ObservationStore } from '../worker/observation-store';
import { MAX_ROUNDS } from '../store/retention-limits';
import { type RoundHistory } from '../store/router/round-history';
import { TASKS } from '../tasks';

export class RoundFeed {
  /** The rounds that this node could not use. This is only for display, because it relies on unsigned statuses. */
  readonly missed = new Set<number>();

  constructor(
    private readonly node: Pick<Node, 'config' | 'tasks'>,
    private readonly history: RoundHistory,
    private readonly store: Pick<ObservationStore, 'learnRounds'>,
    private readonly onChange: () => void,
  ) {}

  /** Sends the stored rounds. Call this before the features start, so that their first jobs find every round. */
  async load(): Promise<void> {
    const send = (): void => {
      const stored = this.listStoredRounds().map(ofRoundKey);
      this.learn(...stored.flatMap(({ cluster, round }) => this.history.get(cluster, round) ?? []));
    };
    const { tasks } = this.node;
    // Unlike `runUntilDone`, an attempt starts immediately, and therefore before the features.
    if (!(await tasks.attempt(TASKS.storedRounds, send))) await tasks.runUntilDone(TASKS.storedRounds, send);
  }

  learn(...rounds: KnownRound[]): void {
    const kept = this.listStoredRounds();
    // This call fails only if the worker thread has died, and then the node exits anyway.
    for (const round of rounds) this.store.learnRounds({ added: [round], kept }).catch(() => undefined);
    this.onChange();
  }

  recordMissed(round: number): void {
    if (this.missed.add(round).size > MAX_ROUNDS) this.missed.delete(Math.min(...this.missed));
  }

  private listStoredRounds(): string[] {
    const { cluster: own, parentUrl } = this.node.config;
    return [own, ...(parentUrl === undefined ? [] : [TOTALS])].flatMap((cluster) =>
      this.history.list(cluster).map((number) => roundKey(cluster, number)),
    );
  }
}
