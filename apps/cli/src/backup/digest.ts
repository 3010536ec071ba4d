/**
 * Protects a backup against accidental damage with a trailer that contains the SHA-256 digest of all earlier bytes.
 * SQLite and `pg_restore` ignore the trailer, so releases that do not know it can still restore the file.
 */
import { createHash } from 'node:crypto';
import { appendFileSync, closeSync, openSync, readSync, statSync } from 'node:fs';
import { CommandError } from '../base/output';

export type BackupFormat = 'sqlite' | 'postgres';

const LABEL = '\nsecagg-sha256:';
const TRAILER_BYTES = LABEL.length + 64 + 1;
/** The trailer starts a sector, so that one bad sector cannot damage both the content and the label. */
const SECTOR_BYTES = 512;
const CHUNK_BYTES = 1024 * 1024;
const SQLITE_PAGE_SIZE_OFFSET = 16;

/** Appends the trailer to a finished backup. Only a dump needs padding, because SQLite's pages fill whole sectors. */
export function appendDigest(file: string): void {
  const { size } = statSync(file);
  const contentBytes = Math.ceil(size / SECTOR_BYTES) * SECTOR_BYTES;
  appendFileSync(file, Buffer.alloc(contentBytes - size));
  appendFileSync(file, computeTrailer(file, contentBytes));
}

interface CheckedBackup {
  /** The size of the file without its trailer, or undefined if it has no trailer. */
  readonly contentBytes?: number;
  readonly warnings: readonly string[];
}

/**
 * Verifies a backup's digest. A backup without a digest is accepted with a warning.
 * @throws CommandError if the content or the trailer is damaged
 */
export function verifyDigest(file: string, format: BackupFormat | undefined): CheckedBackup {
  const { size } = statSync(file);
  const contentBytes = Math.max(0, size - TRAILER_BYTES);
  const trailer = readRange(file, contentBytes, TRAILER_BYTES).toString('latin1');
  const createError = (reason: string): CommandError =>
    new CommandError(`the backup ${file} is damaged: ${reason}; restore another copy or an earlier backup`);
  if (trailer.startsWith(LABEL)) {
    if (trailer !== computeTrailer(file, contentBytes)) throw createError('its content does not match its digest');
    return { contentBytes, warnings: [] };
  }
  // Damage at the end of the file must not pass for a backup that never had a trailer.
  const hasDamagedEnd =
    format === 'sqlite'
      ? size % readPageSize(file) !== 0
      : contentBytes % SECTOR_BYTES === 0 && trailer === '\0'.repeat(TRAILER_BYTES);
  if (hasDamagedEnd) throw createError('its end is missing or overwritten');
  return {
    warnings: [
      'the backup was not verified, because it has no digest; this is expected unless `secagg backup` of release ' +
        '0.14.0 or later wrote the file, in which case its end is damaged',
    ],
  };
}

function computeTrailer(file: string, contentBytes: number): string {
  const hash = createHash('sha256');
  for (let position = 0; position < contentBytes; position += CHUNK_BYTES)
    hash.update(readRange(file, position, Math.min(CHUNK_BYTES, contentBytes - position)));
  return `${LABEL}${hash.digest('hex')}\n`;
}

/** SQLite's header stores the largest page size, 65,536, as 1. */
function readPageSize(file: string): number {
  const stored = readRange(file, SQLITE_PAGE_SIZE_OFFSET, 2).readUInt16BE();
  return stored === 1 ? 65_536 : stored;
}

/** Reads a part of a file. Bytes beyond the end of the file are zero. */
export function readRange(file: string, position: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  const descriptor = openSync(file, 'r');
  try {
    for (let filled = 0; filled < length;) {
      const count = readSync(descriptor, bytes, filled, length - filled, position + filled);
      if (count === 0) break;
      filled += count;
    }
    return bytes;
  } finally {
    closeSync(descriptor);
  }
}
