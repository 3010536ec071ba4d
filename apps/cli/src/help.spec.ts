import { secagg } from '../test/support/secagg';

it('groups the commands in its help, with one line for each', async () => {
  const { status, out } = await secagg('--help');
  expect(status).toBe(0);
  expect(out.match(/^\w+(?=:$)/gm)).toEqual(['Options', 'Start', 'Operate', 'Verify', 'Maintain', 'Services']);
  expect(out).not.toMatch(/^ {3}/m);
});
