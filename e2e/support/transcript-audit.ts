/** Verifies a round of a running fleet with the second auditor. */
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { promisify } from 'node:util';
import { auditTranscript } from '@secagg/protocol';
import { splitTranscript } from '@secagg/protocol/internal/auditor/transcript-files';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { type Fleet } from './fleet';

const SECOND_AUDITOR = resolve(__dirname, '../../tools/testing/second-auditor/audit.mjs');

/** Saves the round's transcript as a directory, and returns the auditor's verdict on it. */
export async function runSecondAuditor(fleet: Fleet, round: number): Promise<string> {
  const directory = fleet.at(`transcript-${round}`);
  const key = fleet.directory.publicKey();
  const transcript = await fleet.client.transcript(fleet.cluster, round);
  const result = publishedResult(auditTranscript(key, transcript) as OpenedRound);
  for (const [name, content] of splitTranscript(key, transcript, result)) {
    mkdirSync(dirname(resolve(directory, name)), { recursive: true });
    writeFileSync(resolve(directory, name), content);
  }
  const audit = promisify(execFile)(process.execPath, [SECOND_AUDITOR, directory]);
  const { stdout, stderr } = await audit.catch((failure: { stdout: string; stderr: string }) => failure);
  return stdout + stderr;
}
