import { parseCommandLine } from './options';

describe('crash-test options', () => {
  it('defaults to 500 kills unless overridden', () => {
    expect(parseCommandLine([])).toMatchObject({ kills: 500, matrix: false, powerLoss: false });
    expect(parseCommandLine(['--kills', '7', '--seed', 's', '--json', 'r.json'])).toMatchObject({
      kills: 7,
      seed: 's',
      json: 'r.json',
    });
    expect(parseCommandLine(['--store-faults', '5'])).toMatchObject({ kills: 0, storeFaults: 5 });
    expect(parseCommandLine(['--matrix'])).toMatchObject({ kills: 0, matrix: true });
    expect(parseCommandLine(['--matrix', '--kills', '3', '--only', 'vote'])).toMatchObject({
      kills: 3,
      matrix: true,
      only: 'vote',
    });
  });

  it.each([[['--kills', 'many']], [['--kills', '-1']], [['--only', 'vote']], [['--fast']], [['file']]])(
    'rejects %j',
    (args) => {
      expect(() => parseCommandLine(args)).toThrow();
    },
  );
});
