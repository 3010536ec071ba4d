import { Bench } from './bench';

describe('when no simulation has succeeded', () => {
  it('omits the slowdown, so that the run can still report its results', () => {
    const bench = new Bench({ simulate: 'missing.js', bench: '', coordinator: '', routerNode: '' });
    expect(() => bench.simulate([])).toThrow('missing.js is missing');
    expect(bench.getSlowdown()).toBeUndefined();
  });
});
