import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { otherNodeVersions } from '@secagg/testbed/node-versions';
import { type Outcome } from '../src/simulation';
import { script, useSharedWorker } from './shared-worker';

jest.setTimeout(600_000);

const run = useSharedWorker();

describe('with random faults', () => {
  let verified: Outcome;
  let recommended: Outcome;
  beforeAll(async () => {
    // Seed 2 has both forgers. It runs first, so that leaked state would change seed 1's digest.
    verified = await run({ seed: 2 });
    recommended = await run({ seed: 1 });
  });

  it('survives crashes and attacks on the proofs', () => {
    expect(verified.crashes + recommended.crashes).toBeGreaterThan(20);
    expect(Object.keys({ ...verified.coverage.attacks, ...recommended.coverage.attacks })).toEqual(
      expect.arrayContaining(['invalid-proof bad_proof', 'false-share accepted']),
    );
  });

  it('carries totals in the recommended fleet', async () => {
    expect((await run({ seed: 3 })).rounds).toHaveProperty('published with spans');
  });

  it('produces a distinct event log for each seed', () => expect(verified.digest).not.toBe(recommended.digest));

  const others = otherNodeVersions.map(({ program }) => program);
  it.each(others.length > 0 ? others : [process.execPath])('reproduces the log with %s', async (node) => {
    const { stdout } = await promisify(execFile)(node, [script, '--seed', '1']);
    expect(/^digest +(\w+)$/m.exec(stdout)?.[1]).toBe(recommended.digest);
  });
});

describe('the recommended fleet', () => {
  it('abandons a round that stops between its openings for days', async () => {
    expect((await run({ seed: 110, scene: 'days-off' })).rounds).toMatchObject({ undecided: 1 });
  });

  it('finishes rounds whose committee restarts before the last opening', async () => {
    expect((await run({ seed: 110, scene: 'between-openings' })).problems).toEqual([]);
  });

  it('keeps publishing after a candidate fails permanently', async () => {
    expect((await run({ seed: 1, scene: 'dead-node' })).rounds).toEqual({ published: 4 });
  });

  it('publishes every period through restarts and aborts', async () => {
    expect((await run({ seed: 1, scene: 'period-schedule' })).problems).toEqual([]);
  });

  it('includes every router in short periods despite skewed clocks', async () => {
    expect((await run({ seed: 1, scene: 'period-skew' })).problems).toEqual([]);
  });

  it('publishes the period of a round that an outage interrupted', async () => {
    expect((await run({ seed: 1, scene: 'period-outages' })).problems).toEqual([]);
  });
});

describe('when a coordinator tries to isolate a router', () => {
  const timing = ['a dropped upload', 'an overlapping period', 'a short period', 'an abort that only the victim sees'];
  const catalogue = ['a false catalogue', 'a narrowed catalogue'];
  const layout = ['a narrowed catalogue', 'a chosen bound'];

  it.each([
    ['fails against the recommended fleet', 'isolation', [...timing, ...catalogue], 'did not isolate'],
    ['succeeds if that fleet has no periods', 'isolation-without-periods', timing, 'isolated'],
    [
      'cannot choose the layout of a fleet with signals',
      'isolation-signals',
      [catalogue[0], ...layout],
      'did not isolate',
    ],
    ['succeeds if no party checks the layout', 'isolation-unchecked-layout', layout, 'isolated'],
  ])('%s', async (_, scene, attacks, outcome) => {
    const { coverage } = await run({ seed: 1, scene });
    expect(Object.keys(coverage.attacks)).toEqual(attacks.map((attack) => `${attack} ${outcome} the victim`));
  });
});

describe('when a coordinator abuses carried totals', () => {
  const listViolations = async (scene: string): Promise<string[]> =>
    Object.keys((await run({ seed: 1, scene })).coverage.attacks).map((outcome) => outcome.split(' caused ')[1]);

  it('violates no invariant', async () => {
    expect(await listViolations('spans')).toEqual(Array(6).fill('nothing'));
  });

  it('violates each invariant if no party checks the spans', async () => {
    const violations = new Set(await listViolations('spans-unchecked'));
    expect(violations).toEqual(new Set(['too few suppliers', 'a third attempt', 'a false span']));
  });
});

describe('a fleet with the basic policy', () => {
  it('survives a change of the fleet in every round', async () => {
    expect((await run({ seed: 3, changes: 4, policy: 'basic' })).epochChanges).toBeGreaterThanOrEqual(4);
  });
});
