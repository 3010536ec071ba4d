import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readOutcomes } from '../../src/routing/read-outcomes';

/** Writes `text` to a temporary CSV file and reads its outcomes. */
export async function parseOutcomes(text: string, options?: { coarse?: boolean }) {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-outcomes-'));
  const consoleSpy = jest.spyOn(console, 'error').mockReturnValue();
  try {
    const path = join(directory, 'outcomes.csv');
    writeFileSync(path, text);
    return await readOutcomes(path, options);
  } finally {
    consoleSpy.mockRestore();
    rmSync(directory, { recursive: true });
  }
}
