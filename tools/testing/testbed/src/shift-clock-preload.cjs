/**
 * Preload this file with `--require` to shift the wall clock of a running process and its worker threads. The file
 * that CLOCK_SHIFT_FILE names contains the shift in milliseconds, and must be replaced atomically.
 */
const { readFileSync } = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const threads = require('node:worker_threads');

const RealDate = Date;
const { CLOCK_SHIFT_FILE } = process.env;
let readAtMs = 0;
let shiftMs = 0;

function now() {
  const realMs = RealDate.now();
  if (realMs !== readAtMs) shiftMs = Number(readFileSync(CLOCK_SHIFT_FILE, 'utf8'));
  readAtMs = realMs;
  return realMs + shiftMs;
}

globalThis.Date = new Proxy(RealDate, {
  construct: (target, args, newTarget) => Reflect.construct(target, args.length > 0 ? args : [now()], newTarget),
  get: (target, name) => (name === 'now' ? now : target[name]),
});

threads.Worker = class extends threads.Worker {
  constructor(file, options = {}) {
    const env = { ...(options.env ?? process.env), CLOCK_SHIFT_FILE };
    super(file, { ...options, env, execArgv: ['--require', __filename] });
  }
};
syncBuiltinESMExports();
