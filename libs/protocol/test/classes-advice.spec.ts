/** Checks what the classes report after the mistakes of a first program, and that their advice works. */
import { unsafeSeededRandom } from '@secagg/test-support/random';
import type * as Protocol from '../src';
import { createOwnersFleet, createSignal, stoppedClock } from './support/owners-fleet';

const PAIR = 'gpt-4:code';
const LISTED = createSignal({ [PAIR]: 1000 });
const MISSPELT = createSignal({ 'gpt4:code': 1000 });

let protocol: typeof Protocol;
let emitWarning: jest.SpyInstance;
beforeEach(() => {
  // Each test needs the state of a new process, in which no warning has been emitted.
  jest.isolateModules(() => void (protocol = jest.requireActual('../src')));
  emitWarning = jest.spyOn(process, 'emitWarning').mockImplementation();
});
afterEach(() => emitWarning.mockRestore());

function start(routers: number, options: Partial<Protocol.SecureAggregationOptions>) {
  const setup = { catalogue: [PAIR], random: unsafeSeededRandom('classes advice'), clock: stoppedClock, ...options };
  const keys = protocol.createSecureAggregationKeys(routers, setup);
  const coordinator = new protocol.SecureRewardAggregatorCoordinator(keys);
  const nodes = keys.routers.map((router) => new protocol.SecureRewardAggregatorNode(router, coordinator));
  function aggregate(signal: typeof LISTED, senders = routers, minParticipants = senders): Protocol.AggregationOutcome {
    for (const node of nodes.slice(0, senders)) coordinator.collectContribution(node.encryptRewardSignal(signal));
    return coordinator.performSecureAggregation({ minParticipants });
  }
  return { coordinator, nodes, aggregate };
}

describe('when a signal has a misspelt pair', () => {
  it.each([{}, { owners: 'one' }, { unsafeNoNoise: true }] as const)(
    'points both parties to the catalogue with %j',
    (options) => {
      const outcome = start(6, options).aggregate(MISSPELT);
      expect(outcome).toMatchObject({ reason: 'all_withheld', message: expect.stringContaining('signalReport') });
      expect(emitWarning.mock.calls).toEqual([
        [expect.stringMatching(/"gpt-4:code".*signalReport/), { code: 'secagg_signal_not_in_catalogue' }],
      ]);
    },
  );

  it('names the pair in the report, but not in the log', () => {
    const { nodes, aggregate } = start(3, { unit: 'request' });
    aggregate(createSignal({ [PAIR]: 1000, 'gpt4:code': 1000 }));
    expect(emitWarning.mock.calls).toEqual([[expect.not.stringContaining('gpt4'), expect.anything()]]);
    expect(nodes[0].signalReport?.warnings).toMatchObject([
      { detail: expect.stringContaining('"gpt4:code"'), action: expect.stringContaining('create new keys') },
    ]);
  });

  it('warns if the name is not a valid pair', () => {
    start(3, { unit: 'request' }).aggregate(createSignal({ [PAIR]: 1000, 'gpt4/code': 1000 }));
    expect(emitWarning.mock.calls).toEqual([
      [expect.not.stringContaining('gpt4'), { code: 'secagg_signal_invalid_names' }],
    ]);
  });

  it('sends the same bytes as a router without requests', () => {
    const encrypt = (signal: typeof LISTED) => start(6, { owners: 'several' }).nodes[0].encryptRewardSignal(signal);
    expect(encrypt(MISSPELT)).toEqual(encrypt(createSignal({})));
  });
});

describe('when too few routers contribute', () => {
  it.each([
    [{ owners: 'several' }, 2, /at least 3 valid contributions, got 2; the keys sign .* cannot lower/],
    [{ minParticipants: 2 }, 3, /at least 3 valid contributions, got 2; .*raised the signed minimum of 2/],
  ] as const)('states the minimum with %j and minParticipants %i', (options, minParticipants, message) => {
    expect(start(3, options).aggregate(LISTED, 2, minParticipants)).toMatchObject({
      signal: null,
      reason: 'insufficient_participants',
      message: expect.stringMatching(message),
    });
  });

  it('counts the same signals after the advised steps', () => {
    const { coordinator, nodes, aggregate } = start(3, { unit: 'request', unsafeNoNoise: true });
    const early = aggregate(LISTED, 2, 3);
    expect(early).toMatchObject({ message: expect.stringMatching(/still open.*abortRound.*receiveResult/) });
    const aborted = coordinator.abortRound();
    expect(aborted).toMatchObject({ message: expect.stringMatching(/discarded.*receiveResult/) });
    for (const node of nodes.slice(0, 2)) node.receiveResult(aborted.published ?? '');
    expect(aggregate(LISTED).signal?.reward_signals[PAIR].total_samples).toBe(3000);
  });

  it('advises the caller of runRound to wait longer', async () => {
    const { coordinator, nodes } = createOwnersFleet('messages', { catalogue: [PAIR] });
    const stop = new AbortController();
    const serving = nodes.map((node) => node.serveCommittee({ abortSignal: stop.signal }));
    const outcome = await coordinator.runRound({ collectMs: 1, committeeMs: 200_000 });
    stop.abort();
    await Promise.all(serving);
    expect(outcome).toMatchObject({ message: expect.stringMatching(/at least 5 .* got 0;.*collectMs/) });
  });
});
