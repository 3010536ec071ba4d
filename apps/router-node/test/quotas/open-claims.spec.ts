/**
 * Runs every feature that changes stored rows while two rounds have claims. The later claim may still be a range of
 * ids, which includes the earlier claim's rows. Each row must stay with its own round, and must be used exactly once.
 */
import { type ClaimOutcome, Claims } from '../../src/store/observations/claims/claims';
import { adopt, CLUSTER, expireAfter, open, report, runRound, score, sign, store } from './quota-store';

/** Every subset of these counts has a different sum. */
const ROWS = { first: 8, second: 4, waiting: 2 };
const OUTCOMES: readonly [ClaimOutcome, ClaimOutcome][] = [
  ['unused', 'unused'],
  ['unused', 'published'],
  ['unused', 'abandoned'],
  ['published', 'unused'],
  ['abandoned', 'published'],
];

let layout: ReturnType<typeof sign>;

/** Runs a round up to its contribution, and returns its key. */
async function claimRows(count: number, isAssigned: boolean): Promise<string> {
  await report('a', count);
  const assign = jest.spyOn(Claims.prototype, 'assignNextChunk');
  if (!isAssigned) assign.mockReturnValue(true);
  const settle = jest.spyOn(store.service, 'settleClaim').mockResolvedValueOnce();
  expect(await runRound('unused')).toMatchObject({ 'a:general': { samples: count } });
  const [[{ roundKey }]] = settle.mock.calls;
  // This job follows the round's own background jobs.
  await store.service.setSignedPairs(layout.pairs);
  jest.restoreAllMocks();
  return roundKey;
}

async function restart(roundKeys: string[], models: Record<string, string> = {}): Promise<void> {
  await store.service.close();
  await store.open(CLUSTER, { models, tasks: {} });
  await store.service.cancelClaimsExcept(roundKeys);
}

describe.each([true, false])('with quotas: %s', (hasQuotas) => {
  const FEATURES: Record<string, (roundKeys: string[]) => Promise<unknown>> = {
    'late scores': () => score(0, ROWS.first + ROWS.second + ROWS.waiting),
    'a pass of retention': () => expireAfter(1),
    'a policy with another model': () => adopt(sign(hasQuotas, ['a', 'b', 'c']), false),
    'a restart': (roundKeys) => restart(roundKeys),
    'a new alias': (roundKeys) => restart(roundKeys, { a: 'openai/a' }),
  };
  let first: string;
  let second: string;

  beforeEach(async () => {
    layout = sign(hasQuotas);
    await open(layout, {}, false);
    first = await claimRows(ROWS.first, true);
    second = await claimRows(ROWS.second, false);
    await report('a', ROWS.waiting);
  });

  const settle = (roundKey: string, outcome: ClaimOutcome) => store.service.settleClaim({ roundKey, outcome });
  const countWaiting = async (): Promise<number> => (await store.service.status()).waiting;

  it.each(OUTCOMES)('offers only returned rows again after the outcomes %s and %s', async (earlier, later) => {
    await settle(first, earlier);
    await settle(second, later);
    const samples = ROWS.waiting + (earlier === 'unused' ? ROWS.first : 0) + (later === 'unused' ? ROWS.second : 0);
    expect(await countWaiting()).toBe(samples);
    expect(await runRound()).toMatchObject({ 'a:general': { samples } });
    expect(await countWaiting()).toBe(0);
  });

  it.each(Object.keys(FEATURES))('separates returned rows from published rows after %s', async (name) => {
    await FEATURES[name]([first, second]);
    await settle(first, 'unused');
    await settle(second, 'published');
    expect(await countWaiting()).toBe(ROWS.first + ROWS.waiting);
  });
});
