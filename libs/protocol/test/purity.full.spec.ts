/**
 * Handlers never mutate the state that they are given, even when they throw. This test checks every call in a complete
 * fleet history.
 */
import { LocalFleet } from '../src/local/local-fleet';
import { runFullHistory } from './support/full-history';
import { now, random } from './support/scenario';
import { fingerprint } from './support/fingerprint';

// Jest hoists these mocks above the imports, so every caller gets the instrumented functions.
jest.mock('../src/core/coordinator/announce-round', () => mockWatched('../src/core/coordinator/announce-round'));
jest.mock('../src/core/coordinator/open-sums', () => mockWatched('../src/core/coordinator/open-sums'));
jest.mock('../src/core/coordinator/transcripts', () => mockWatched('../src/core/coordinator/transcripts'));
jest.mock('../src/core/coordinator/receive-contribution', () =>
  mockWatched('../src/core/coordinator/receive-contribution'),
);
jest.mock('../src/core/coordinator/member-views', () => mockWatched('../src/core/coordinator/member-views'));
jest.mock('../src/core/coordinator/epochs', () => mockWatched('../src/core/coordinator/epochs'));
jest.mock('../src/core/coordinator/decide-round', () => mockWatched('../src/core/coordinator/decide-round'));
jest.mock('../src/core/coordinator/numbering', () => mockWatched('../src/core/coordinator/numbering'));
jest.mock('../src/core/coordinator/work', () => mockWatched('../src/core/coordinator/work'));
jest.mock('../src/core/member/answer', () => mockWatched('../src/core/member/answer'));
jest.mock('../src/core/member/vote', () => mockWatched('../src/core/member/vote'));
jest.mock('../src/core/member/epochs', () => mockWatched('../src/core/member/epochs'));
jest.mock('../src/core/member/check-views', () => mockWatched('../src/core/member/check-views'));
jest.mock('../src/core/router/check-round', () => mockWatched('../src/core/router/check-round'));
jest.mock('../src/core/router/contribute', () => mockWatched('../src/core/router/contribute'));
jest.mock('../src/core/router/settle', () => mockWatched('../src/core/router/settle'));

const calls: Record<string, number> = {};
/** Set during an instrumented call. Nested calls are covered by the outer check. */
let isWatching = false;

function mockWatched(path: string): Record<string, unknown> {
  const actual = jest.requireActual<Record<string, unknown>>(path);
  const { fingerprint } = jest.requireActual<{ fingerprint: (value: unknown) => string }>('./support/fingerprint');
  return Object.fromEntries(
    Object.entries(actual).map(([name, value]) => [name, isDeciding(name, value) ? watch(name, value) : value]),
  );

  /** Selects handlers, as opposed to classes and the functions that apply events. */
  function isDeciding(name: string, value: unknown): value is (...args: unknown[]) => unknown {
    return typeof value === 'function' && !String(value).startsWith('class') && !name.startsWith('apply');
  }

  function watch(name: string, original: (...args: unknown[]) => unknown) {
    return (...args: unknown[]): unknown => {
      calls[name] = (calls[name] ?? 0) + 1;
      const states = args.filter(isState);
      if (isWatching || states.length === 0) return original(...args);
      const before = fingerprint(states);
      isWatching = true;
      const check = (): void => {
        isWatching = false;
        if (fingerprint(states) !== before) throw new Error(`${name} changed the state it was given`);
      };
      let result: unknown;
      try {
        result = original(...args);
      } catch (error) {
        check();
        throw error;
      }
      check();
      return result;
    };
  }

  function isState(value: unknown): boolean {
    return (
      typeof value === 'object' &&
      value !== null &&
      ('accepted' in value || ('view' in value && ('rounds' in value || 'participations' in value)))
    );
  }
}

it('never mutates state in a coordinator, member or router handler', () => {
  runFullHistory(
    new LocalFleet({
      routers: 5,
      committee: { size: 4, threshold: 2 },
      cluster: { max_groups: 1024 },
      random,
      nowMs: now,
    }),
  );
  expect(Object.keys(calls)).toEqual(
    expect.arrayContaining([
      'startEpoch',
      'receiveSeat',
      'receiveEpochSignature',
      'announceRound',
      'receiveContribution',
      'tickRound',
      'receiveReport',
      'receiveVote',
      'receiveTransfer',
      'receiveAnswer',
      'workFor',
      'encodeMemberViews',
      'buildTranscript',
      'takeSeat',
      'signEpoch',
      'report',
      'voteReady',
      'voteAbort',
      'transferSeeds',
      'takeTransfers',
      'answer',
      'checkRound',
      'contribute',
      'receiveReceipt',
      'settlePublished',
      'settleAborted',
    ]),
  );
});

it('detects a state change by its fingerprint (control)', () => {
  const fleet = new LocalFleet({ routers: 1, committee: { size: 1, threshold: 1 }, random, nowMs: now });
  const before = fingerprint(fleet.coordinator.state);
  fleet.startEpoch(now);
  expect(fingerprint(fleet.coordinator.state)).not.toBe(before);
});
