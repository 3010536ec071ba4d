import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root } from './tree';

const directory = mkdtempSync(join(tmpdir(), 'secagg-runner-'));
const log = join(directory, 'log');
afterAll(() => rmSync(directory, { recursive: true }));

/** Writes a spec that logs its start, and finishes only after `partner` has started. */
function writeSpec(name: string, partner = name): void {
  const source = `
    const { appendFileSync, readFileSync } = require('node:fs');
    const { setTimeout } = require('node:timers/promises');
    const log = ${JSON.stringify(log)};
    it('waits', async () => {
      appendFileSync(log, 'start ${name}\\n');
      do await setTimeout(200);
      while (!readFileSync(log, 'utf8').includes('start ${partner}'));
      appendFileSync(log, 'end ${name}\\n');
    }, 120_000);`;
  writeFileSync(join(directory, `${name}.spec.ts`), source);
}

it('runs each timing spec alone, and the other specs concurrently', () => {
  writeSpec('a-timing.scheduled');
  writeSpec('b-timing.scheduled');
  writeSpec('year.scheduled', 'property');
  writeSpec('property', 'year.scheduled');
  const config = { rootDir: directory, transform: {}, runner: join(root, 'tools/testing/scheduled-runner.cjs') };
  const args = [join(root, 'node_modules/jest/bin/jest.js'), '--maxWorkers=2', `--config=${JSON.stringify(config)}`];
  execFileSync(process.execPath, args, { stdio: 'pipe' });
  expect(readFileSync(log, 'utf8')).toMatch(/^(start .-timing.*\nend .-timing.*\n){2}(start .*\n){2}(end .*\n){2}$/);
});
