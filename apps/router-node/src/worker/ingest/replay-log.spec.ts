import { type ReplayOutcome } from '@secagg/gateway-formats/log-replay';
import { LogReplay } from './replay-log';

const START_S = 1_800_000_000;

/** Returns LiteLLM's row for one attempt of a call. */
const createRow = (call: string, second: number, change: object = {}): object => ({
  id: `${call}-${second}`,
  litellm_call_id: call,
  call_type: 'acompletion',
  model_group: 'm',
  status: 'success',
  startTime: START_S + second,
  endTime: START_S + second + 1,
  ...change,
});
const FAILURE = { status: 'failure', error_information: { error_code: '500' } };
const createOthers = (count: number): object[] => Array.from({ length: count }, (_, i) => createRow(`other-${i}`, 9));

/** Sends each row as its own body, to a store that retains two calls. Returns the outcome of each step. */
async function replay(rows: readonly object[]): Promise<ReplayOutcome[]> {
  const log = new LogReplay({ log: { listedTasks: undefined } }, 2);
  const outcomes: ReplayOutcome[] = [];
  for (const [i, row] of rows.entries()) {
    const part = {
      source: 'litellm',
      place: 'line 1',
      bytes: Buffer.from(JSON.stringify(row)),
      endsBody: true,
    } as const;
    outcomes.push(await log.step({ parts: [part], endsLog: i === rows.length - 1 }));
  }
  return outcomes;
}

async function summarise(rows: readonly object[]): Promise<{ successes: unknown[]; skipped: unknown[] }> {
  const outcomes = await replay(rows);
  return {
    successes: outcomes.flatMap(({ calls }) => calls.map(({ observation }) => observation.success)),
    skipped: outcomes.flatMap(({ skipped }) => skipped),
  };
}

it('releases old calls before the log ends', async () => {
  expect((await replay(createOthers(7))).map(({ calls }) => calls.length)).toEqual([0, 0, 0, 2, 0, 2, 3]);
});

it('returns each call with its own end', async () => {
  const withoutIds = { id: null, litellm_call_id: null };
  const outcomes = await replay([createRow('a', 50), createRow('b', 7, withoutIds), createRow('c', 20, withoutIds)]);
  expect(outcomes[2].calls.map(({ timeMs = NaN }) => timeMs / 1000 - START_S)).toEqual([51, 8, 21]);
});

it('lets the first failure replace a retry that was logged before it', async () => {
  expect(await summarise([createRow('a', 2), createRow('a', 0, FAILURE)])).toEqual({
    successes: [false],
    skipped: [['later_attempt', 1]],
  });
});

describe('when a call has been released', () => {
  it('recognises its duplicate', async () => {
    const { successes, skipped } = await summarise([createRow('a', 0), ...createOthers(5), createRow('a', 0)]);
    expect([successes.length, skipped]).toEqual([6, [['duplicate', 1]]]);
  });

  it('does not also count its earlier failure', async () => {
    expect(await summarise([createRow('a', 2), ...createOthers(5), createRow('a', 0, FAILURE)])).toEqual({
      successes: Array(6).fill(true),
      skipped: [['later_attempt', 1]],
    });
  });
});
