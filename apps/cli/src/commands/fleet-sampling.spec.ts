import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { epsilonToRho, rhoToEpsilon } from '@secagg/dp-noise';
import { unamplifiedRho } from '@secagg/dp-noise/internal';
import { initEarlierFleet } from '../../test/support/earlier-fleet';
import { json } from '../../test/support/secagg';

const directory = mkdtempSync(join(tmpdir(), 'secagg-sampling-'));
const coordinator = ['--coordinator', 'http://127.0.0.1:21000', '--models', 'm'];
afterAll(() => rmSync(directory, { recursive: true }));

describe.each([0.3, 1, 2])('`fleet sampling` with a limit of epsilon %p', (epsilon) => {
  const dir = ['--dir', join(directory, String(epsilon))];
  const switchSampling = (state: string) => json('fleet', 'sampling', state, '--no-publish', '--json', ...dir);
  const drawn = rhoToEpsilon(unamplifiedRho(epsilonToRho(epsilon, 1e-6), { rate: 0.025, delta: 1e-6 }), 1e-6);
  const limit = Math.ceil(100 * drawn) / 100;

  beforeAll(() => initEarlierFleet('acme', '--cluster', 'eu', ...coordinator, '--epsilon', String(epsilon), ...dir));

  it('never understates the epsilon of a drawn request', async () => {
    expect((await switchSampling('on')).sampling).toContain(`or ${limit.toFixed(2)} for a request`);
  });

  it('warns that members decline rounds until their owners accept that epsilon', async () => {
    expect((await switchSampling('on')).warnings).toEqual([expect.stringContaining(`maxDrawnEpsilon to ${limit} `)]);
    expect(await switchSampling('off')).not.toHaveProperty('warnings');
  });
});
