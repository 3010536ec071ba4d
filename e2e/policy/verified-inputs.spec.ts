/** The values of `--verified-inputs` that the command rejects. owners.full.spec.ts covers `on` and `off`. */
import { secagg } from '../../apps/cli/test/support/secagg';

it.each(['fleet init demo --models m --dry-run', 'fleet up demo --models m --dry-run', 'fleet policy --cluster eu'])(
  '%s rejects limits per router, and names their replacement',
  async (command) => {
    expect(await secagg(...command.split(' '), '--verified-inputs', '1000,100')).toMatchObject({
      status: 2,
      err: expect.stringContaining('--requests-per-pair') as string,
    });
  },
);

it('rejects proofs for a vector cluster', async () => {
  const options = '--coordinator http://127.0.0.1:8400 --vector-length 8 --l2-bound 1 --verified-inputs on';
  const { err } = await secagg(...`fleet init demo --dry-run ${options}`.split(' '));
  expect(err).toContain('cannot be combined with vectors');
});
