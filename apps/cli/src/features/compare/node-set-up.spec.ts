import { readGuideBlocks } from '@secagg/testbed/guide';
import { readLogRecipe } from '@secagg/testbed/sources/litellm-recipes';
import { parse } from 'yaml';
import { listCallbackLines } from './node-set-up';

describe("the lines for LiteLLM's log", () => {
  const url = 'http://127.0.0.1:8500';
  const lines = listCallbackLines(url, 'TOKEN').join('\n');

  it('have the settings that the specs give a real proxy', () => {
    expect(parse(lines)).toEqual(readLogRecipe(url, 'TOKEN'));
  });

  it('are those of the guide', () => {
    expect(readGuideBlocks('docs/features/find-a-cheaper-model', 'Compare live traffic', 'yaml')).toEqual([lines]);
  });
});
