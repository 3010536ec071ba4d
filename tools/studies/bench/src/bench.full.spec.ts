import { setTimeout as pause } from 'node:timers/promises';
import { measureVerifyMs } from '@secagg/testbed/pace';
import { Bench } from './bench';

jest.mock('@secagg/testbed/pace');

it('samples the speed of the processor during a measurement', async () => {
  const bench = new Bench({ simulate: '', bench: '', coordinator: '', routerNode: '' });
  const setVerifyMs = (ms: number) => jest.mocked(measureVerifyMs).mockReturnValue(ms);
  setVerifyMs(1);
  await bench.sampleSpeed(async () => {
    setVerifyMs(4);
    // Timers fire in order, so at least one sample precedes the end of this pause.
    await pause(300);
    setVerifyMs(1);
  });
  expect(bench.verifyMs).toBeGreaterThanOrEqual(2);
});

describe('when no simulation has succeeded', () => {
  it('omits the slowdown, so that the run can still report its results', () => {
    const bench = new Bench({ simulate: 'missing.js', bench: '', coordinator: '', routerNode: '' });
    expect(() => bench.simulate([])).toThrow('missing.js is missing');
    expect(bench.getSlowdown()).toBeUndefined();
  });
});
