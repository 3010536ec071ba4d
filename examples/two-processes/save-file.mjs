import { renameSync, writeFileSync } from 'node:fs';

/** Returns a function that replaces a file atomically, so that a crash cannot leave half of the keys behind. */
export const saveTo = (file) => (json) => {
  writeFileSync(`${file}.new`, json, { mode: 0o600, flush: true });
  renameSync(`${file}.new`, file);
};
