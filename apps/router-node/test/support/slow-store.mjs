/**
 * Replaces the observation store's thread. It prepares each round after the delay in the data directory's `delay-ms`
 * file (`Infinity` for never), and lists the requested releases in its status.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';

const delayMs = Number(readFileSync(join(workerData.config.dataDir, 'delay-ms'), 'utf8'));
const released = {};
const status = () => ({
  waiting: 0,
  taken: 0,
  sampling: { reported: 0, sampled: 0, rate: 1 },
  trial: { eligible: 0, drawn: 0 },
  unlisted: 0,
  unlistedSkipped: 0,
  rowCounts: {
    unverifiedTags: 0,
    laterAttempts: 0,
    stale: 0,
    scores: 0,
    unmatchedScores: 0,
    unknownScores: 0,
  },
  notes: [],
  warnings: [],
  expired: 0,
  unlistedExpired: 0,
  missingKeys: released,
  expiry: { counts: {}, lastAtMs: null },
  claims: [],
  names: { catalogue: null, listed: 0, unlisted: 0 },
});

const readJson = (name) => JSON.parse(readFileSync(join(workerData.config.dataDir, name), 'utf8'));

parentPort.postMessage({ id: 0, value: readJson('methods.json') });
parentPort.on('message', ({ id, name, argument }) => {
  const answer = (value) => parentPort.postMessage({ id, value });
  if (name === 'prepare') {
    const built = { bytes: new Uint8Array(100), headerHash: new Uint8Array(32), counts: [], warnings: [] };
    if (Number.isFinite(delayMs)) setTimeout(() => answer(built), delayMs);
    return;
  }
  if (name === 'runFeatureJob' && argument[0] === 'regressions') return answer(readJson('report.json'));
  if (name === 'setPeriodTerms') return answer({ createdAtMs: 0, isOlder: false });
  if (name === 'listRetainedRounds') return answer([]);
  if (name === 'forecast') return answer({ isPartial: false, counted: 0, omitted: {}, accepted: [] });
  if (name === 'settleClaim') released[`${argument.roundKey} ${argument.outcome}`] = 1;
  answer(name === 'status' ? status() : undefined);
  if (name === 'close') parentPort.close();
});
