import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bundlePrograms } from './programs';
import { SHORT_LIMITS, shortRetention } from './short-retention';

const workspace = join(__dirname, '../../../../..');

describe("the simulator's bundle of the current source", () => {
  const directory = mkdtempSync(join(tmpdir(), 'simulator-bundle-'));
  let bundle: string;
  beforeAll(async () => {
    await bundlePrograms(workspace, join(directory, 'programs.js'), shortRetention);
    bundle = readFileSync(join(directory, 'programs.js'), 'utf8');
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  it.each(['failpoint', 'moved', 'filterReport'])('calls the %s hook', (hook) => {
    expect(bundle).toMatch(new RegExp(`(import_hooks\\d*|simulator/hooks"\\))\\.${hook}\\b`));
  });

  it.each(Object.entries(SHORT_LIMITS))('contains the soak limits in place of %s', (file, values) => {
    const source = bundle.split(`// ${file}\n`)[1].split('\n\n')[0];
    const constants = [...source.matchAll(/([A-Z_]+)\d* = (\d\w*);/g)];
    expect(Object.fromEntries(constants.map(([, name, value]) => [name, Number(value)]))).toEqual(values);
  });
});
