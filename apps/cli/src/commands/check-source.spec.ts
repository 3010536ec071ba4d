import { secagg } from '../../test/support/secagg';

it.each([
  ['', 'pass either a command'],
  ['--signals file -- python', 'pass either a command'],
  ['--routers 6 -- python', 'require --signals'],
  ['--signals file --record spans', 'cannot be used with'],
  ['--signals file --routers 2', 'from 3 to 1000'],
])('rejects the arguments "%s"', async (args, message) => {
  const result = await secagg('check-source', ...args.split(' ').filter(Boolean));
  expect(result).toMatchObject({ status: 2, err: expect.stringContaining(message) });
});

describe('the arguments after --', () => {
  const startMissingProgram = async (argument: string) =>
    (await secagg('check-source', '--', './missing-program', argument)).err;

  it.each(['\nimport openai\n', 'Question: ', '"quoted"', '\u2014prompt'])('can include %j', async (argument) => {
    expect(await startMissingProgram(argument)).toContain('cannot start the command (ENOENT)');
  });

  it('do not select the format of errors', async () => {
    expect(await startMissingProgram('--json')).toMatch(/^secagg: /);
  });
});
