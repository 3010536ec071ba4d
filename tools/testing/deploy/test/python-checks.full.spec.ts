/** Tests that the Python checks of `npm run lint` can fail. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { describeWithLitellm } from './support/litellm-rig';

describeWithLitellm('the Python checks', () => {
  const folder = mkdtempSync(join(tmpdir(), 'secagg-python-'));
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  it.each([
    ['accept correct code', 'count: int = 1\n', 0, /^$/],
    ['reject an unused import', 'import os\n', 1, /F401/],
    ['reject a type error', 'count: int = "one"\n', 1, /Incompatible types/],
  ])('%s', (name, source, status, output) => {
    const file = join(folder, `${name.replaceAll(' ', '_')}.py`);
    writeFileSync(file, source);
    const script = resolve(__dirname, '../../../build/check-python.mjs');
    const result = spawnSync(process.execPath, [script, file], { encoding: 'utf8' });
    expect(result).toMatchObject({ status, stdout: expect.stringMatching(output) });
  });
});
