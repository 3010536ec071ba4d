/** Reads a transcript that has been saved as a directory. */
import { readdirSync, statSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { FileTooLargeError } from '@secagg/host/faults';
import { MAX_FILE_BYTES } from '@secagg/host/limited-read';
import { transcriptMessage } from '@secagg/schema';
import { readBytes } from '../base/files';
import { CommandError } from '../base/output';

/** The files of a transcript also contain the result, which is not a part of the message. */
const MAX_TOTAL_BYTES = transcriptMessage.maxBytes + MAX_FILE_BYTES;

/**
 * Reads all files under a transcript's directory, keyed by relative path with `/` as the separator.
 * @throws FileTooLargeError before it reads any file, if one file or their total exceeds its limit
 */
export function readTranscriptFiles(directory: string): Map<string, Uint8Array> {
  const paths: string[] = [];
  let total = 0;
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    if (entry.isDirectory()) continue;
    const path = join(entry.parentPath, entry.name);
    if (!entry.isFile()) throw new CommandError(`${path} is neither a file nor a directory`);
    const { size } = statSync(path);
    if (size > MAX_FILE_BYTES) throw new FileTooLargeError(path, MAX_FILE_BYTES, size);
    total += size;
    paths.push(path);
  }
  if (total > MAX_TOTAL_BYTES) throw new FileTooLargeError(directory, MAX_TOTAL_BYTES, total);
  return new Map(paths.map((path) => [relative(directory, path).split(sep).join('/'), readBytes(path)]));
}
