import { createNameFilter, selectMatchingTerms } from './name-filter';

const NAMES = ['GPT-4o', 'gpt-4o-mini', 'claude-3.5', 'claude-345', 'llama3:8b'];

it.each([
  ['', NAMES],
  [' ,\u00a0', NAMES],
  ['gpt', ['GPT-4o', 'gpt-4o-mini']],
  [' MINI,  :8b ', ['gpt-4o-mini', 'llama3:8b']],
  ['3.5', ['claude-3.5']],
  ['.*(', []],
])('filters by "%s"', (text, expected) => expect(NAMES.filter(createNameFilter(text))).toEqual(expected));

it('links only the terms that match a model', () =>
  expect(selectMatchingTerms('mini, Zk3v9QxT1 llama', NAMES)).toBe('mini llama'));
