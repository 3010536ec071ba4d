import {
  exitAfterOutput,
  numberBetween,
  numberFrom,
  oneOf,
  outputFile,
  runTool,
  toolCommand,
  wholeNumber,
} from './command-line';

const command = () =>
  toolCommand('tool', 'does something')
    .configureOutput({ writeErr: () => undefined, writeOut: () => undefined })
    .option('--count <n>', 'how many', wholeNumber(1, 9), 3)
    .option('--share <p>', 'which part', numberFrom(0, 1), 0.5)
    .option('--epsilon <e>', 'what it may cost', numberBetween(0, 10), 1)
    .option('--json <file>', 'where the report goes', outputFile)
    .option('--when <w>', 'early or late', oneOf('early', 'late'), 'early');
const run = (...args: string[]) =>
  runTool(
    () => command().parse(args, { from: 'user' }).opts<Record<string, unknown>>(),
    (options) => ({ ran: options }),
  );

it('runs with default and explicit options', async () => {
  expect(await run()).toEqual({ ran: { count: 3, share: 0.5, epsilon: 1, when: 'early' } });
  expect(await run('--count', '9', '--share', '0', '--epsilon', '0.1', '--when', 'late')).toEqual({
    ran: { count: 9, share: 0, epsilon: 0.1, when: 'late' },
  });
});

it.each([
  ['--count', '0'],
  ['--count', '1.5'],
  ['--count', 'many'],
  ['--share', '1.1'],
  ['--share', ''],
  ['--epsilon', '0'],
  ['--epsilon', '10'],
  ['--when', 'never'],
  ['--json', 'no-such-folder/report.json'],
  ['--json', '.'],
  ['--nonsense', '1'],
  ['file'],
])('exits with status 2 for %s %s', async (...args) => {
  expect(await run(...args)).toBe(2);
});

it('exits with status 0 for --help', async () => {
  expect(await run('--help')).toBe(0);
});

it('propagates errors thrown by the tool', async () => {
  await expect(
    runTool(
      () => 1,
      () => {
        throw new Error('broken');
      },
    ),
  ).rejects.toThrow('broken');
});

it('exits only after a slow reader has accepted the output', async () => {
  const callbacks: (() => void)[] = [];
  const writes = [process.stdout, process.stderr].map((stream) =>
    jest.spyOn(stream, 'write').mockImplementation((_, callback: unknown) => {
      callbacks.push(callback as () => void);
      return false;
    }),
  );
  const exit = jest.spyOn(process, 'exit').mockImplementation();
  const exited = exitAfterOutput(3);
  for (const write of writes) write.mockRestore();
  for (const accept of callbacks) {
    await new Promise(setImmediate);
    expect(exit).not.toHaveBeenCalled();
    accept();
  }
  await exited;
  expect([callbacks.length, exit.mock.calls]).toEqual([2, [[3]]]);
  exit.mockRestore();
});
