import { renameSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { needsPosix } from '@secagg/test-support/platform';
import { SecaggError } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { pino } from 'pino';
import { useTestFolder } from '../../test/support/test-directory';
import { DocumentsDirectory } from './documents-directory';

const directory = useTestFolder();
const signed = signedMessage.encode({ body: Uint8Array.of(0), signature: new Uint8Array(64) });

/** @param outcomes the error, if any, that `take` throws on each successive call */
function offered(...outcomes: (SecaggError | undefined)[]) {
  for (const file of ['policy.cbor', 'roster.cbor']) writeFileSync(join(directory(), file), signed);
  let takes = 0;
  const take = () => {
    const outcome = outcomes[takes];
    takes += 1;
    if (outcome) throw outcome;
  };
  const warnings: string[] = [];
  const log = pino({ level: 'warn' }, { write: (line: string) => void warnings.push(line) });
  const documents = new DocumentsDirectory(directory(), { take, takeStatement: () => undefined }, log);
  return { documents, takes: () => takes, warnings };
}

it('retries documents that a locked database could not store', () => {
  const { documents, takes } = offered(new SecaggError('unavailable', 'locked'), undefined);
  for (let check = 0; check < 4; check++) documents.check();
  expect(takes()).toBe(2);
});

it('offers invalid documents only once', () => {
  const { documents, takes } = offered(new SecaggError('bad_signature', 'not by this authority'));
  for (let check = 0; check < 4; check++) documents.check();
  expect(takes()).toBe(1);
});

needsPosix(it, 'unprivileged symbolic links')(
  'warns once about an unreadable directory and recovers afterwards',
  () => {
    const { documents, takes, warnings } = offered();
    const away = `${directory()}-away`;
    renameSync(directory(), away);
    // A symlink loop is unreadable even for root.
    symlinkSync(directory(), directory());
    for (let check = 0; check < 4; check++) documents.check();
    expect(takes()).toBe(0);
    expect(warnings.map((line) => (JSON.parse(line) as { file: string }).file)).toEqual([
      'policy.cbor',
      'roster.cbor',
      'freshness.cbor',
    ]);
    unlinkSync(directory());
    renameSync(away, directory());
    documents.check();
    expect(takes()).toBe(1);
  },
);
