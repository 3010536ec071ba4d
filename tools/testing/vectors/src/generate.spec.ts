import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { generate } from './generate';

const directory = join(__dirname, '../../../../vectors');

describe('test vector generator', () => {
  const files = generate();

  it('produces the same output on every run', () => {
    expect(generate()).toEqual(files);
  });

  it('matches the committed files', () => {
    expect(
      readdirSync(directory)
        .filter((name) => name.endsWith('.json'))
        .sort(),
    ).toEqual([...files.keys()].sort());
    for (const [name, content] of files) expect(readFileSync(join(directory, name), 'utf8')).toBe(content);
  });

  it('produces JSON that preserves the values exactly', () => {
    const packing = JSON.parse(files.get('packing.json') as string) as { cases: { bits: number; words: number[] }[] };
    expect(packing.cases.every(({ bits, words }) => words[0] === 2 ** bits - 1)).toBe(true);
  });
});
