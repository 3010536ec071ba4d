/** Reads and updates spec-times.json, which has the CPU time of each spec and its child processes, in seconds. */
const { existsSync, readFileSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');

const locateFile = (workspace) => join(workspace, 'tools/testing/spec-times.json');

/** Returns the stored times, by each spec's path in the workspace. */
const readStoredTimes = (workspace) => new Map(Object.entries(JSON.parse(readFileSync(locateFile(workspace), 'utf8'))));

/** Parses a log that jest-environment.cjs has written. If a spec ran twice, its later time counts. */
function parseTimeLog(text) {
  const entries = (text.match(/.+/g) ?? []).map((line) => JSON.parse(line));
  return new Map(entries.map(({ name, seconds }) => [name, seconds]));
}

/** Returns the stored time of a spec, or a typical time for its kind. */
function estimateSeconds(stored, path) {
  if (stored.has(path)) return stored.get(path);
  if (path.endsWith('.scheduled.spec.ts')) return 300;
  if (path.includes('/src/')) return 1;
  return path.endsWith('.full.spec.ts') ? 30 : 5;
}

/** Stores the measured times. Retains the times of the other specs, unless those no longer exist. */
function storeTimes(workspace, measured) {
  const entries = [...new Map([...readStoredTimes(workspace), ...measured])]
    .filter(([path]) => existsSync(join(workspace, path)))
    .map(([path, seconds]) => [path, Math.max(0.1, Number(seconds.toFixed(1)))])
    .sort(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(locateFile(workspace), `${JSON.stringify(Object.fromEntries(entries), undefined, 2)}\n`);
}

module.exports = { estimateSeconds, parseTimeLog, readStoredTimes, storeTimes };
