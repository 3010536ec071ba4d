import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CallLog } from './call-log';

jest.mock('libsql', () => {
  throw new Error('no binary');
});

const directory = mkdtempSync(join(tmpdir(), 'node-thread-'));
afterAll(() => rmSync(directory, { recursive: true }));

describe("without SQLite's binary", () => {
  it("names the remedy for a gateway's log", async () => {
    const path = join(directory, 'spans.json');
    writeFileSync(path, '{"resourceSpans":[]}');
    const log = new CallLog(path, { findNodeProgram: () => join(directory, 'main.js') });
    await expect(log.read(() => undefined)).rejects.toMatchObject({
      exitCode: 78,
      message: expect.stringContaining('npm install --include=optional'),
    });
  });
});
