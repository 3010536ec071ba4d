import { isReplay, parseReplayCommand } from './options';

const parse = (...args: string[]) => parseReplayCommand(['--scenario', 'routing', ...args]);

it('is selected by the routing scenario with an input file', () => {
  expect(isReplay(['--scenario', 'routing', '--input', 'x.csv'])).toBe(true);
  expect(isReplay(['--input=x.csv', '--scenario=routing'])).toBe(true);
  expect(isReplay(['--scenario', 'routing', '--coarse', 'x.csv'])).toBe(true);
  expect(isReplay(['--scenario', 'routing'])).toBe(false);
  expect(isReplay(['--scenario', 'accuracy', '--input', 'x.csv'])).toBe(false);
});

it('applies defaults and accepts several input files', () => {
  expect(parse('--input', 'a.csv', '--input', 'b.csv')).toMatchObject({
    input: ['a.csv', 'b.csv'],
    coarse: [],
    routers: 40,
    rounds: 6,
    requests: 40,
    worlds: 5,
    successWorthUsd: 0.1,
  });
  expect(parse('--input', 'a.csv', '--coarse', 'a.csv')).toMatchObject({ input: ['a.csv'], coarse: ['a.csv'] });
  expect(() => parse('--help')).toThrow(expect.objectContaining({ exitCode: 0 }));
});

it.each([
  ['--routers', '4'],
  ['--rounds', '1'],
  ['--requests', '0.5'],
  ['--worlds', 'many'],
  ['--success-worth', '0'],
  ['--success-worth', 'NaN'],
])('rejects %s %s', (name, value) => {
  expect(() => parse('--input', 'x', name, value)).toThrow(name);
});

it('rejects an unknown option', () => {
  expect(() => parse('--input', 'x', '--colour', 'red')).toThrow('colour');
});
