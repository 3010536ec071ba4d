import { parseAccuracyOptions } from './options';

it('measures a new fleet of six routers by default', () => {
  expect(parseAccuracyOptions([])).toMatchObject({ sweep: false, routers: 6, requests: 4800 });
});

it('sweeps epsilon if an option of the sweep is given', () => {
  expect(parseAccuracyOptions(['--scenario', 'accuracy', '--input', 'f.csv', '--svg', 'p.svg'])).toEqual({
    scenario: 'accuracy',
    input: 'f.csv',
    svg: 'p.svg',
    sweep: true,
    requests: 4800,
    routers: 40,
    repetitions: 10,
    seed: undefined,
    json: undefined,
    markdown: undefined,
  });
  const help = () => parseAccuracyOptions(['--scenario', 'accuracy', '--help']);
  expect(help).toThrow(expect.objectContaining({ exitCode: 0 }));
});

it.each([
  [['--sweep']],
  [['--input', 'f', '--routers', '3']],
  [['--input', 'f', '--repetitions', '1.5']],
  [['--input', 'f', '--rho', '1']],
])('rejects %j', (args) => {
  expect(() => parseAccuracyOptions(args)).toThrow();
});
