/**
 * Merges measured CPU times into spec-times.json:
 *
 *   node tools/testing/store-times.mjs [LOG...]
 *
 * The default is the log of the latest `.ci/run`.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseTimeLog, storeTimes } from './spec-times.cjs';

const workspace = join(import.meta.dirname, '../..');
const logs = process.argv.length > 2 ? process.argv.slice(2) : [join(workspace, 'tmp/spec-times.jsonl')];
const measured = parseTimeLog(logs.map((log) => readFileSync(log, 'utf8')).join('\n'));
storeTimes(workspace, measured);
console.log(`Merged the times of ${measured.size} specs into tools/testing/spec-times.json.`);
