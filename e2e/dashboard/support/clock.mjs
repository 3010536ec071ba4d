/** Lets a test advance this process's clock. Reads the offset from TEST_CLOCK_FILE at startup and on SIGUSR2. */
import { readFileSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

const now = Date.now;
const read = () => Number(readFileSync(process.env.TEST_CLOCK_FILE, 'utf8'));
let ahead = read();
Date.now = () => now() + ahead;
if (isMainThread) process.on('SIGUSR2', () => (ahead = read()));
