/** Checks the parts of `--matrix` that need a special round, and that it detects a service's lost write. */
import { findProblems, runCrashTest } from './run-crash-test';

jest.setTimeout(900_000);

it.each([
  ['a seed transfer', 'member in-send:transfer'],
  ['an undecided round', 'coordinator after-durable:round-undecided'],
  ['an uploaded signal', 'router after-durable:signal-put'],
])('triggers %s to reach its crash point', async (_, point) => {
  const { problems, printed, killed } = await runCrashTest(['--matrix', '--only', point, '--seed', 'ci']);
  expect({ problems, printed }).toMatchObject({ problems: [] });
  expect(killed).toEqual({ [point]: 1 });
});

it('detects a node that acknowledges observations before they are durable', async () => {
  // The patch computes the responses in a transaction that it rolls back, sends them, and commits only later.
  // Before the worker thread crashes the node, it gives the main thread time to send them.
  const early = `    this.told = !this.told;
    if (this.told) {
      const answers = [];
      try {
        this.tables.transaction(() => {
          for (const { add, resolve } of this.pending) answers.push([resolve, add()]);
          throw new Error("undone");
        });
      } catch {}
      this.rows.recount();
      for (const [resolve, answer] of answers) resolve(answer);
      return false;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, process.env.SECAGG_UNSAFE_CRASH_AT ? 4000 : 0);
`;
  const problems = await findProblems(
    'routerNode',
    [[/( +flush\(\) \{\n)( +const group\d* = \[\];\n)/, `$1${early}$2`]],
    'router before-durable:observations-accepted',
  );
  expect(problems).toMatch(
    /batch router-\d-\d+ (was acknowledged before round \d+ but is missing|was never published)|router-\d (holds|reports that \d+ observations missed)/,
  );
});

it('detects a coordinator that issues receipts before contributions are durable', async () => {
  const problems = await findProblems(
    'coordinator',
    [
      [/await settled\?\.\(\);/, ''],
      [
        /settle\d*\.push\(\(\) => pending\.resolve\(step\.reply\)\);/,
        'pending.resolve(step.reply); await new Promise((sent) => setTimeout(sent, 100));',
      ],
    ],
    'before-durable:contribution-accepted',
  );
  expect(problems).toMatch(
    /the acknowledged contribution of router-\d is missing in round|contributions, and \d were acknowledged/,
  );
});
