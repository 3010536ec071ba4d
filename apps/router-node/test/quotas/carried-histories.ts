/** Draws histories of several rounds, in which a malicious coordinator chooses the outcomes and the spans. */
import { type Carried } from '@secagg/schema/internal/messages/carried';
import { UnsafeDraw } from '@secagg/test-support/random';
import {
  compareRounds,
  type History,
  type Opening,
  type ReplayedStore,
  type StoreEvent,
  type Variant,
} from './replayed-store';
import { EXTREMES, observe, send } from './reports';

const MODELS = ['a', 'b'];
const OPENINGS: readonly Opening[] = ['presence', 'presence', 'requests', 'all'];

type EarlierRound = Carried['rounds'][number];

/** Builds the events of consecutive periods. An event's index is its time, and a claim's round is that index plus 1. */
export class RoundScript {
  readonly events: StoreEvent[] = [];
  readonly rounds: EarlierRound[] = [];
  private startMs = 0;

  /** @param keys the spans of the first keys, in the given rounds */
  claim(keys: readonly (readonly [requests: number, scores: number])[] = [], rounds = this.rounds): number {
    const listed = keys.map(([requests, scores], key) => ({ key, requests, scores }));
    const carried = { rounds: [...rounds], keys: listed.filter(({ requests, scores }) => requests + scores > 0) };
    const round = this.events.push({
      kind: 'claim',
      startMs: this.startMs,
      ...(carried.keys.length > 0 && { carried }),
    });
    this.rounds.push({ round, start_ms: this.startMs } as EarlierRound);
    this.startMs = round;
    return round;
  }

  publish(opening: Opening, ...spans: Parameters<RoundScript['claim']>): void {
    const round = this.claim(...spans);
    this.events.push({ kind: 'settle', outcome: 'published', round, openings: MODELS.map(() => opening) });
  }

  /** Aborts the latest round, so that the next one has the same start. */
  abort(): void {
    const { round, start_ms: startMs } = this.rounds.pop() as EarlierRound;
    this.events.push({ kind: 'settle', outcome: 'unused', round });
    this.startMs = startMs;
  }
}

/** The spans ignore what the node has retained, so they include third attempts and rounds without an outcome. */
function drawClaim(random: UnsafeDraw, script: RoundScript): number {
  const rounds = script.rounds.filter(() => random.chance(0.85)).slice(-1 - random.below(3));
  const spans = MODELS.slice(0, 1 + random.below(2)).map(() => {
    const requests = random.below(rounds.length + 1);
    return [requests, random.pick([0, requests, rounds.length])] as const;
  });
  const exempt = (entry: EarlierRound) => (random.chance(0.1) ? { ...entry, without: ['node' as never] } : entry);
  return script.claim(random.chance(0.7) ? spans : [], rounds.map(exempt));
}

/** Repeats all earlier periods in every round, and opens the pairs only in the last. */
function drawRepeatedRounds(script: RoundScript, report: () => void, random: UnsafeDraw): void {
  for (const opening of (['presence', 'presence', 'all'] as const).slice(random.below(2))) {
    report();
    const { length } = script.rounds;
    script.publish(
      opening,
      MODELS.map(() => [length, length]),
    );
  }
}

function drawArbitraryRounds(script: RoundScript, report: () => void, random: UnsafeDraw): void {
  const late: StoreEvent[] = [];
  for (let period = 0; period < 5; period++) {
    report();
    if (random.chance(0.2)) {
      drawClaim(random, script);
      script.abort();
    }
    const round = drawClaim(random, script);
    const outcome = random.pick(['published', 'published', 'published', 'published', 'abandoned', 'unused'] as const);
    const settlement = { kind: 'settle', outcome, round, openings: MODELS.map(() => random.pick(OPENINGS)) } as const;
    if (random.chance(0.5)) script.events.push(...late.splice(0));
    (random.chance(0.2) ? late : script.events).push(settlement);
    if (random.chance(0.2)) script.events.push({ kind: 'restart' });
  }
}

function drawHistory(seed: string): History & { requests: number } {
  const random = new UnsafeDraw(seed);
  const script = new RoundScript();
  let requests = 0;
  const report = (): void => {
    const reports = Array.from({ length: random.below(4) }, () => {
      const values = { ...random.pick([EXTREMES[0], ...EXTREMES]), quality: random.pick([0, 1, 1, undefined]) };
      return observe(requests++, random.pick(['a', 'a', 'b']), random.below(60), values);
    });
    script.events.push(send(...reports));
  };
  (random.chance(0.4) ? drawRepeatedRounds : drawArbitraryRounds)(script, report, random);
  const maxScores = random.pick([undefined, 1 + random.below(2)]);
  const settings = {
    maxObservations: 100,
    maxRequestsPerRound: random.pick([undefined, 2 + random.below(6)]),
    scoresPerPair: random.below(4),
  };
  const requestsPerPair = (maxScores ?? 0) + 1 + random.below(6);
  return { models: MODELS, requestsPerPair, maxScores, carry: true, settings, events: script.events, requests };
}

/** Leaves out each request of each history in turn, and yields the difference in what all rounds reveal together. */
export function* listCarriedNeighbours(
  store: ReplayedStore,
  histories: { readonly seed: string; readonly count: number },
  variant?: Variant,
) {
  for (let index = 0; index < histories.count; index++) {
    const seed = `${histories.seed} carried ${index}`;
    const history = drawHistory(seed);
    const complete = store.replay(history, undefined, variant);
    for (let tag = 0; tag < history.requests; tag++) {
      const neighbour = store.replay(history, tag, variant);
      const [first, second] = [complete, neighbour].map((rounds) => rounds.map(({ config }) => config.round).join());
      if (first !== second) throw new Error(`request ${tag} of history ${seed} decides which rounds the node joins`);
      yield { seed, tag, ...compareRounds(complete, neighbour) };
    }
  }
}
