import { parseAccuracyOptions } from './options';

it('has defaults for every option except --input', () => {
  expect(parseAccuracyOptions(['--scenario', 'accuracy', '--input', 'f.csv', '--svg', 'p.svg'])).toEqual({
    scenario: 'accuracy',
    input: 'f.csv',
    svg: 'p.svg',
    routers: 40,
    copies: 25,
    repetitions: 10,
    expectedRequests: 550,
    seed: undefined,
    json: undefined,
    markdown: undefined,
  });
  const help = () => parseAccuracyOptions(['--scenario', 'accuracy', '--help']);
  expect(help).toThrow(expect.objectContaining({ exitCode: 0 }));
});

it.each([
  [[]],
  [['--input', 'f', '--routers', '3']],
  [['--input', 'f', '--repetitions', '1.5']],
  [['--input', 'f', '--copies', '0']],
  [['--input', 'f', '--rho', '1']],
])('rejects %j', (args) => {
  expect(() => parseAccuracyOptions(args)).toThrow();
});
