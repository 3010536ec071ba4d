import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { selectVolumeData } from './volume-data';

let volume: string;
beforeEach(() => {
  volume = mkdtempSync(join(tmpdir(), 'secagg-volume-'));
  mkdirSync(join(volume, 'node'));
  writeFileSync(join(volume, 'node/router-node.json'), '{}');
});
afterEach(() => rmSync(volume, { recursive: true }));

/** Returns the variables with which a command runs if the node's ledger is in this directory of the volume. */
function select(directory: string): NodeJS.ProcessEnv {
  mkdirSync(join(volume, directory), { recursive: true });
  writeFileSync(join(volume, directory, 'router.db'), '');
  const variables = { SECAGG_DATA_DIR: volume };
  selectVolumeData(variables);
  return variables;
}

it.each(['.', 'node/data'])('selects a ledger in %s', (directory) => {
  expect(select(directory)).toEqual({ SECAGG_DATA_DIR: join(volume, directory) });
});

it("names the node's file if the ledger is outside its directory", () => {
  expect(select('data')).toEqual({
    SECAGG_DATA_DIR: join(volume, 'data'),
    SECAGG_CONFIG: join(volume, 'node/router-node.json'),
  });
});
