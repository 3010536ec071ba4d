import { RUN_ELSEWHERE, SCHEDULED_RUNS, SCRIPT_RUNS } from './script-runs';
import { readText } from './tree';

describe('the scripts in package.json', () => {
  it('each have an entry in script-runs.ts', () => {
    const { scripts } = JSON.parse(readText('package.json')) as { scripts: object };
    expect(Object.keys({ ...SCRIPT_RUNS, ...SCHEDULED_RUNS, ...RUN_ELSEWHERE }).sort()).toEqual(
      Object.keys(scripts).sort(),
    );
  });

  it.each(Object.entries(RUN_ELSEWHERE))('include %s, which another file runs', (_, [file, text]) => {
    expect(readText(file)).toContain(text);
  });
});
