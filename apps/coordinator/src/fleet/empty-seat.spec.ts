import { randomBytes } from 'node:crypto';
import { epochInForce } from '@secagg/protocol/internal/core/coordinator/epochs';
import { newestEpoch } from '@secagg/protocol/internal/core/coordinator/numbering';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { memoryJournal } from '../../test/support/memory-journal';
import { type RuntimeState } from '../state/runtime-state';
import { AutoEpochs } from './epochs';
import { MemberLiveness } from './member-liveness';

const START = Date.UTC(2026, 0, 1);
const settings = { lifetimeMs: 3_600_000, renewBeforeMs: 360_000, setupTimeoutMs: 15_000 };

type Faults = Record<number, 'down' | 'only polls' | 'never signs'>;

function setUp(committee = { size: 4, threshold: 2 }) {
  const fleet = new LocalFleet({ routers: committee.size, committee, random: randomBytes, nowMs: START });
  const { state } = fleet.coordinator;
  let nowMs = START;
  const runtime = { journal: memoryJournal(state), now: () => nowMs } as Partial<RuntimeState> as RuntimeState;
  const liveness = new MemberLiveness(START);
  const epochs = new AutoEpochs(runtime, settings, () => undefined, liveness);
  /** Lets time pass, and returns the numbers of the routers in the active epoch. */
  const run = async (seconds: number, faults: Faults = {}) => {
    for (const endMs = nowMs + seconds * 1000; nowMs < endMs; nowMs += 2000) {
      await epochs.check();
      for (const [index, member] of fleet.members.entries()) {
        if (faults[index] !== 'down') liveness.recordPoll(member.identity.id, nowMs);
        const isProposed = state.epochs.get(newestEpoch(state))?.body !== undefined;
        if (!faults[index] || (faults[index] === 'never signs' && !isProposed)) member.work(fleet.coordinator, nowMs);
      }
    }
    return epochInForce(state, nowMs)?.body.members.map(({ id }) => Number(id.at(-1)));
  };
  return { state, run, getStatistics: () => liveness.getStatistics(state, nowMs) };
}

describe('when one of four candidates is down', () => {
  it('leaves its seat empty only after the timeout', async () => {
    const { run } = setUp();
    expect(await run(14, { 1: 'down' })).toBeUndefined();
    expect(await run(8, { 1: 'down' })).toEqual([0, 2, 3]);
  });

  it('renews the epoch once per lifetime', async () => {
    const { run, state } = setUp();
    await run(10);
    expect(await run(7200, { 0: 'down' })).toEqual([1, 2, 3]);
    expect(newestEpoch(state)).toBe(3);
  });

  it('counts the empty seat in the metrics', async () => {
    const { run, getStatistics } = setUp();
    await run(30, { 1: 'down' });
    expect(getStatistics()).toEqual({ seats: 4, answering: 3, quorum: 3 });
  });

  it('fills the seat as soon as the candidate returns', async () => {
    const { run } = setUp();
    await run(2, { 1: 'only polls' });
    await run(60, { 1: 'down' });
    expect(await run(10)).toEqual([0, 1, 2, 3]);
  });

  it('seats the returning candidate if another member has failed', async () => {
    const { run } = setUp();
    await run(30, { 1: 'down' });
    await run(300, { 1: 'down', 2: 'down' });
    expect(await run(30, { 2: 'down' })).toEqual([0, 1, 3]);
  });

  it('does not wait longer after many failed setups', async () => {
    const { run } = setUp();
    expect(await run(1000, { 1: 'down', 2: 'down' })).toBeUndefined();
    expect(await run(24, { 1: 'down' })).toEqual([0, 2, 3]);
  });
});

describe.each(['only polls', 'never signs'] as const)('when a candidate %s', (fault) => {
  it('forms a committee without it', async () => {
    expect(await setUp().run(45, { 3: fault })).toEqual([0, 1, 2]);
  });

  it('tries to seat it once every ten minutes', async () => {
    const { run, state } = setUp();
    await run(100, { 3: fault });
    const before = newestEpoch(state);
    expect(await run(1800, { 3: fault })).toEqual([0, 1, 2]);
    expect(newestEpoch(state) - before).toBe(3);
  });

  it('seats it after it recovers', async () => {
    const { run } = setUp();
    await run(100, { 3: fault });
    expect(await run(610)).toEqual([0, 1, 2, 3]);
  });
});

it('asks a slow signer again if another candidate then fails', async () => {
  const { run } = setUp();
  await run(10, { 3: 'never signs' });
  await run(20, { 0: 'down', 3: 'down' });
  expect(await run(60, { 0: 'down' })).toEqual([1, 2, 3]);
});

it('leaves no seat empty if that would lower the quorum', async () => {
  expect(await setUp({ size: 5, threshold: 2 }).run(120, { 0: 'down' })).toBeUndefined();
});
