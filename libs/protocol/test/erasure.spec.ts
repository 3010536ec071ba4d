/** Searches the arrays of each step of a round for the secrets that the step must wipe. */
import { isDeepStrictEqual } from 'node:util';
import { type MemberIndex, type RandomBytes } from '@secagg/schema';
import { isWiped, type MemoryTrace, traceMemory } from '@secagg/test-support/memory';
import { random } from '@secagg/test-support/random';
import { answer, takeTransfers, transferSeeds } from '../src/core/member/answer';
import { EarlyViews, openViews, viewChecker, wipeSeeds } from '../src/core/member/check-views';
import { buildContribution } from '../src/core/router/contribute';
import { MinimumRound } from './support/minimum-round';
import { decidedBy, getViews, openedBy } from './support/open-round';
import { catchCode, now, plan, quietFleet, Scenario } from './support/scenario';
import { flip } from './support/tamper';

const noisy = { privacy: { ...plan.privacy, rho: 0.5, assumedColluders: 1 } };
const ROUNDS: [string, () => Scenario][] = [
  ['pads', () => new Scenario(quietFleet(4, 2, 4), noisy)],
  ['proofs', () => new MinimumRound()],
  [
    'a lattice suite',
    () => new Scenario(quietFleet(4, 2, 4, { policy: { suites: ['rlwe-2048'] } }), { ...noisy, suite: 'rlwe-2048' }),
  ],
];

/**
 * Lists the arrays of numbers that are not wiped. Plaintexts, noise, digits and sums of masks have these types.
 * @param reference a run with other secrets. An array that is equal in both runs is a public table.
 */
const listNumbers = ({ arrays }: MemoryTrace<unknown>, reference?: MemoryTrace<unknown>): string[] =>
  arrays
    .filter((array) => /^(Float64|Int32|BigUint64)Array$/.test(array.constructor.name) && !isWiped(array))
    .filter((array) => !reference?.arrays.some((other) => isDeepStrictEqual(array, other)))
    .map((array) => `${array.constructor.name} of ${array.byteLength} bytes`);

function traceEmptyContribution({ round, fleet, dimension }: Scenario): MemoryTrace<unknown> {
  const vector = new Float64Array(dimension);
  return traceMemory(() => buildContribution(round.verified, fleet.routers[1].identity, vector, random, now));
}

const listKeys = (trace: MemoryTrace<unknown>): string[] => trace.findCopies(...trace.keyMaterial);

function close(scenario: Scenario): Scenario {
  scenario.fleet.coordinator.tick(scenario.closeMs);
  return scenario;
}

describe.each(ROUNDS)('in a round with %s', (_, announce) => {
  const scenario = close(announce().contribute());
  const { routers, members } = scenario.fleet;
  const [member] = members;
  const views = getViews(scenario, member);
  const { sums, verified: round } = scenario.round;
  scenario.finish();

  it('a router wipes its vector, noise, seeds and keys', () => {
    const vector = scenario.createVector(routers[0]);
    const drawn: Uint8Array[] = [];
    const copies: number[][] = [];
    const source: RandomBytes = (length) => {
      const bytes = random(length);
      drawn.push(bytes);
      copies.push([...bytes]);
      return bytes;
    };
    const trace = traceMemory(() => buildContribution(round, routers[0].identity, vector, source, now));
    expect([vector, ...drawn].filter((array) => !isWiped(array))).toEqual([]);
    expect(trace.findCopies(...copies.map((bytes) => Uint8Array.from(bytes)))).toEqual([]);
    expect([...listKeys(trace), ...listNumbers(trace, traceEmptyContribution(scenario))]).toEqual([]);
  });

  it('a member wipes its seeds, keys and sums of masks', () => {
    const trace = traceMemory(() => {
      const opened = openedBy(scenario, member, views);
      answer(member.state, opened, decidedBy(scenario, opened), []);
      const masks = [...opened.keystreamSums!.values()].flat().map(([, words]) => [...words]);
      wipeSeeds(opened);
      return masks;
    });
    expect(trace.findCopies(...trace.keyMaterial, ...trace.result.map((words) => Uint8Array.from(words)))).toEqual([]);
    expect(listNumbers(trace)).toEqual([]);
  });

  it('the coordinator wipes its sum of ciphertexts', () => {
    expect(sums?.map((sum) => isWiped(sum.toPacked()))).toEqual([true]);
  });
});

it('wipes the witness of a vector that a router cannot prove', () => {
  const scenario = new MinimumRound();
  const [router] = scenario.fleet.routers;
  const reference = traceEmptyContribution(scenario);
  const vector = new Float64Array(scenario.dimension).fill(2 ** 35);
  const trace = traceMemory(() =>
    catchCode(() => buildContribution(scenario.round.verified, router.identity, vector, random, now)),
  );
  expect([trace.result, listNumbers(trace, reference)]).toEqual(['invalid', []]);
});

describe('a member', () => {
  const scenario = close(new Scenario(quietFleet(4, 2, 4)).contribute());
  const { members, routers } = scenario.fleet;
  const [member] = members;
  const index = 0 as MemberIndex;
  const views = members.map((holder) => getViews(scenario, holder));
  const [first, second] = views[0];
  const { verified: round } = scenario.finish().round;
  const { kemSecret } = member.state.seats.get(round.config.epoch)!.secrets!;
  const check = viewChecker(round, index, kemSecret);

  it('wipes the seeds of a list with a corrupted contribution', () => {
    const corrupted = [first, { ...second, commitments: flip(second.commitments) }];
    const trace = traceMemory(() => catchCode(() => openedBy(scenario, member, corrupted)));
    expect([trace.result, listKeys(trace)]).toEqual(['wrong_digest', []]);
  });

  it('wipes the early seeds that the closed round does not use', () => {
    const trace = traceMemory(() => {
      const early = new EarlyViews();
      early.add(first, check(first));
      openViews(round, index, kemSecret, [], early);
      early.add(second, check(second));
    });
    expect(listKeys(trace)).toEqual([]);
  });

  it.each([
    ['too few', [1], false],
    ['overlapping', [1, 2, 3], true],
  ])('wipes the seeds of %s transfers', (_, senders, isComplete) => {
    const opened = members.map((holder, i) => openedBy(scenario, holder, views[i]));
    const decided = decidedBy(scenario, opened[0]);
    const seeds = [...opened[0].seeds[0]!.values()];
    opened[0].seeds[0] = undefined;
    const need = { to: index, routers: [routers[0].identity.id] };
    const trace = traceMemory(() => {
      const transfers = senders.map((i) => transferSeeds(members[i].state, opened[i], decided, need, random));
      takeTransfers(member.state, opened[0], decided.decision, transfers);
    });
    expect(opened[0].seeds[0] !== undefined).toBe(isComplete);
    wipeSeeds(opened[0]);
    expect(trace.findCopies(...seeds)).toEqual([]);
  });

  it('retains disputed seeds only in the dispute', () => {
    const disputed = close(new MinimumRound().claimPresence(10_000, 'false-share'));
    const trace = traceMemory(() =>
      disputed.fleet.members.map((holder) => openedBy(disputed, holder, getViews(disputed, holder).slice(0, 1))),
    );
    trace.result.forEach(wipeSeeds);
    expect(trace.findCopies(...trace.result.flatMap((opened) => [...opened.disputed!.values()]))).toEqual([]);
  });

  it('wipes the seeds of a round that it forgets', () => {
    const { fleet, key, closeMs } = close(new Scenario(quietFleet(1, 1, 2)).contribute());
    const trace = traceMemory(() => fleet.members[0].work(fleet.coordinator, closeMs));
    expect(listKeys(trace)).not.toEqual([]);
    fleet.members[0].forget(key);
    expect(listKeys(trace)).toEqual([]);
  });

  it('wipes every secret of an erased epoch', () => {
    const [holder] = new Scenario(quietFleet(1, 1, 2)).fleet.members;
    const [[epoch, { secrets }]] = holder.state.seats;
    holder.commit({ events: [{ type: 'epoch-erased', epoch }], reply: undefined });
    expect(Object.values(secrets!).map(isWiped)).toEqual([true, true]);
  });
});
