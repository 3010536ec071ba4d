import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type ProblemCode, type RoundPhase } from '@secagg/schema';
import { type Trigger } from '../cluster-config';
import { waitsFor } from './next-round';

const nowMs = 1_000_000;
const round = (phase: RoundPhase, cluster = 'a') => ({ phase, verified: { config: { cluster } } });
const state = (phases: readonly ReturnType<typeof round>[], hasEpoch = true) =>
  ({
    rounds: new Map(phases.map((each, index) => [`${index}`, each])),
    view: { policy: { committee: { max_epoch_ms: 1000 }, clock_tolerance_ms: 0 } },
    numbering: { epochsSkippedTo: 0 },
    ...(hasEpoch ? { epoch: { body: { epoch: 1, not_after_ms: nowMs + 1 } } } : {}),
  }) as unknown as CoordinatorState;
interface Next {
  readonly trigger?: Trigger['kind'];
  readonly isPutOff?: boolean;
  readonly refusal?: ProblemCode;
}
const waits = (of: CoordinatorState, { trigger = 'interval', isPutOff = false, refusal }: Next = {}) => [
  ...waitsFor(of, 'a', trigger, { refusal, nowMs }, isPutOff),
];

it.each<[RoundPhase, string]>([
  ['checking', 'reports'],
  ['voting', 'votes'],
  ['aborting', 'votes'],
  ['answering', 'answers'],
])('reports that a round in phase %s waits for %s', (phase, reason) =>
  expect(waits(state([round(phase)]))).toEqual([reason, 'interval']),
);

it('ignores finished rounds, other clusters and the round after a collecting one', () => {
  expect(waits(state([round('collecting'), round('published'), round('voting', 'b')]))).toEqual(['contributions']);
  expect(waits(state([round('collecting', 'b')]))).toEqual(['interval']);
});

it.each<[Next, string]>([
  [{}, 'interval'],
  [{ trigger: 'manual' }, 'operator'],
  [{ trigger: 'waiting' }, 'routers'],
  [{ isPutOff: true }, 'put_off'],
  [{ refusal: 'budget_exhausted' satisfies ProblemCode }, 'budget'],
  [{ refusal: 'stale_documents' satisfies ProblemCode, isPutOff: true }, 'documents'],
  [{ refusal: 'internal' satisfies ProblemCode }, 'other'],
])('reports that the next round with %p waits for %s', (next, reason) => {
  expect(waits(state([]), next)).toEqual([reason]);
  expect(waits(state([], false), next)).toEqual(['committee']);
});
