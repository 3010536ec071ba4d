import { parseCommandLine } from './options';

describe('simulate options', () => {
  it('defaults to 300 routers and a 3-of-7 committee', () => {
    expect(parseCommandLine([])).toMatchObject({
      scenario: 'protocol',
      simulation: {
        routers: 300,
        dimension: 1024,
        dropout: 0,
        suite: 'pad',
        committee: { size: 7, threshold: 3 },
        rounds: 1,
        unsafeNoNoise: false,
      },
    });
    expect(parseCommandLine(['--scenario', 'routing'])).toMatchObject({
      scenario: 'routing',
      routing: { routers: 50, rounds: 12, requests: 1000 },
    });
  });

  it('parses explicit values', () => {
    const { json, simulation } = parseCommandLine([
      '--routers',
      '10',
      '--dropout',
      '0.3',
      '--suite',
      'rlwe-4096',
      '--json',
      'f',
      '--seed',
      's',
      '--unsafe-no-noise',
    ]);
    expect(json).toBe('f');
    expect(simulation).toMatchObject({ routers: 10, dropout: 0.3, suite: 'rlwe-4096', seed: 's', unsafeNoNoise: true });
  });

  it.each([
    ['--routers', '6'],
    ['--routers', 'many'],
    ['--dimension', '0'],
    ['--dropout', '1'],
    ['--dropout', '-0.1'],
    ['--suite', 'rot13'],
    ['--threshold', '5'],
    ['--committee', '31'],
    ['--rho', '0'],
    ['--scenario', 'other'],
    ['--pairs=12', '--dimension=100'],
    ['--nonsense', '1'],
  ])('rejects %s %s', (name, value) => {
    expect(() => parseCommandLine([name, value])).toThrow();
  });
});
