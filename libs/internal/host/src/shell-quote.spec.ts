import { execFileSync } from 'node:child_process';
import fc from 'fast-check';
import { shellQuote } from './shell-quote';

it('passes any text through a shell unchanged', () => {
  const typed = ["user's question", '', 'two words', 'http://[::1]:8400', '~', '$HOME', '*', 'a\nb', 'Rédaction'];
  const words = [
    ...typed,
    ...fc.sample(fc.string({ unit: fc.constantFrom(...`'"\\ $a*#=~{},`) }), { seed: 1, numRuns: 200 }),
  ];
  const printed = execFileSync('sh', ['-c', `printf '%s\\0' ${words.map(shellQuote).join(' ')}`], { encoding: 'utf8' });
  expect(printed.split('\0').slice(0, -1)).toEqual(words);
});

it('leaves ordinary paths and URLs unquoted', () => {
  expect(['fleet/signed.json', 'https://example.com:8400'].map(shellQuote).join(' ')).not.toContain("'");
});
