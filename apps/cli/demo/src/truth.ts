/** Tracks the true values for each round. Only the demo knows them, because it supplies every router's observations. */
import { computePairSignal } from '@secagg/fixtures/recommended';
import {
  type FederatedRewardSignal,
  type RewardObservation,
  signalFromObservations,
  type SignalHeader,
} from '@secagg/schema';
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';

/** Assigns row i to router i mod R, and splits each router's rows into consecutive parts, one per round. */
export function splitRows(
  rows: readonly RewardObservation[],
  routers: readonly string[],
  rounds: number,
): ReadonlyMap<string, readonly RewardObservation[]>[] {
  const perRouter = new Map(routers.map((id) => [id, [] as RewardObservation[]]));
  rows.forEach((row, i) => perRouter.get(routers[i % routers.length])?.push(row));
  return Array.from({ length: rounds }, (_, round) => {
    const part = (own: readonly RewardObservation[]) =>
      own.slice(Math.floor((own.length * round) / rounds), Math.floor((own.length * (round + 1)) / rounds));
    return new Map([...perRouter].map(([id, own]) => [id, part(own)]));
  });
}

/** The observations that each router has received but not yet contributed to a round. */
export class Backlog {
  private readonly waiting = new Map<string, RewardObservation[]>();

  /** @param input With `requests`, the latency covers only successes. With `signals`, it covers every request. */
  constructor(private readonly input: SignedLayout['input']) {}

  add(router: string, rows: readonly RewardObservation[]): void {
    const own = this.waiting.get(router) ?? [];
    for (const row of rows) own.push(row);
    this.waiting.set(router, own);
  }

  count(router: string): number {
    return this.waiting.get(router)?.length ?? 0;
  }

  /** Removes the participants' pending observations and returns their exact signal. */
  take(participants: readonly string[], header: Omit<SignalHeader, 'participant_count'>): FederatedRewardSignal {
    const taken = participants.flatMap((id) => this.waiting.get(id) ?? []);
    for (const id of participants) this.waiting.delete(id);
    const computeSignal = this.input === 'requests' ? computePairSignal : signalFromObservations;
    return computeSignal(taken, { ...header, participant_count: participants.length });
  }
}

const isUsable = (signal: FederatedRewardSignal): boolean => Object.keys(signal.reward_signals).length > 0;

/**
 * Tracks the signal that the coordinator and the nodes should serve, which is that of the latest published round. A
 * round in which everything is withheld does not replace a usable signal (docs/design/protocol.md, "The signal").
 */
export class ServedSignal {
  private latest: Record<'signed' | 'served', FederatedRewardSignal> | undefined;

  /**
   * @param signed decides whether the round is usable, because `served` omits the pairs without a measured latency
   * @returns the signal to be served after the round
   */
  after(signed: FederatedRewardSignal, served: FederatedRewardSignal): FederatedRewardSignal {
    if (!this.latest || isUsable(signed) || !isUsable(this.latest.signed)) this.latest = { signed, served };
    return this.latest.served;
  }
}
