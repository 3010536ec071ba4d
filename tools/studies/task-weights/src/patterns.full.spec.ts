import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { uniform } from '@secagg/test-support/random';
import { expandPattern, generateEverydayPrompts } from './patterns';

it('expands alternatives and nested word lists', () => {
  const lists = new Map([
    ['n', '1'],
    ['name', 'Ann|{Bo|Cy} @n'],
  ]);
  const random = uniform(1);
  const results = new Set(Array.from({ length: 200 }, () => expandPattern('{hi|} @name {}', lists, random)));
  expect(results).toEqual(new Set(['Ann {}', 'Bo 1 {}', 'Cy 1 {}', 'hi Ann {}', 'hi Bo 1 {}', 'hi Cy 1 {}']));
});

describe('the committed patterns', () => {
  const prompts = generateEverydayPrompts(join(__dirname, '../patterns'), uniform(1));

  it('leave no alternative or list name unexpanded', () => {
    expect(prompts.filter(({ text }) => text === '' || /\||@[a-z]/.test(text))).toEqual([]);
  });

  it('generate none of the test requests', () => {
    const normalize = (text: string): string => text.toLowerCase().replace(/\W/g, '');
    const generated = new Set(prompts.map(({ text }) => normalize(text)));
    const overlap = readFileSync(join(__dirname, '../../../../libs/features/tasks/test/everyday-prompts.jsonl'), 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as { text: string; tasks: string[] })
      // Any collection of greetings overlaps with any other.
      .filter(({ text, tasks }) => !tasks.includes('chat') && generated.has(normalize(text)));
    expect(overlap).toEqual([]);
  });
});
