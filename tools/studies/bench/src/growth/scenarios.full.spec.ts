import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { documentedOperations } from '@secagg/fixtures/operations';
import { OMISSIONS } from './omissions';
import { SCENARIOS } from './scenarios';

/** Other specs check that the documented routes and commands are those of the programs. */
function listTargets(): string[] {
  const page = readFileSync(join(__dirname, '../../../../../docs/reference/cli.md'), 'utf8');
  const commands = page.split('<!-- reference')[1].split('<!-- end')[0];
  return [
    ...documentedOperations('Coordinator').map((operation) => `coordinator ${operation}`),
    ...documentedOperations('Router-node').map((operation) => `node ${operation}`),
    ...[...commands.matchAll(/^- `([a-z -]*[a-z])/gm)].map(([, name]) => `secagg ${name}`),
  ];
}

describe('the benchmark of growth', () => {
  const targets = listTargets();
  const covered = new Set(SCENARIOS.flatMap(({ cases }) => cases.flatMap(({ covers }) => covers)));
  const omitted = Object.values(OMISSIONS).flat();

  it('has a case or a reason for every route and command', () => {
    expect(targets).toEqual(expect.arrayContaining(['secagg routers approve', 'node PUT /v1/signal']));
    expect(targets.filter((target) => !covered.has(target) && !omitted.includes(target))).toEqual([]);
  });

  it('names only routes and commands that exist', () => {
    expect([...covered, ...omitted].filter((target) => !targets.includes(target))).toEqual([]);
  });

  it('has no reason for omitting something that it measures', () => {
    expect(omitted.filter((target) => covered.has(target))).toEqual([]);
  });

  it('gives every case its own name', () => {
    const names = SCENARIOS.flatMap(({ name, cases }) => cases.map((known) => `${name}_${known.name}`));
    expect(names).toEqual([...new Set(names)]);
  });
});
