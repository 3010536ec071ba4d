/** Makes a thread follow a `ShiftedClock`. The clock's file contains the shift and the number of slot releases. */
const { readFileSync } = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const { join } = require('node:path');
const threads = require('node:worker_threads');

/**
 * Recognises the send slot of a held round by its delay, which is the remaining time and so is rarely a round number.
 * The services' fixed timeouts are round numbers, such as the deadline of a long poll. A slot that is not recognised
 * passes in real time.
 */
const isSlotDelay = (delayMs) => delayMs > 60_000 && delayMs < 110_000 && delayMs % 5000 !== 0;
const POLL_MS = 20;

function readClock(file) {
  const [shiftMs, releases] = readFileSync(file, 'utf8').split(' ').map(Number);
  return { shiftMs, releases };
}

function replace(owner, name, value) {
  const original = owner[name];
  owner[name] = value;
  return () => {
    owner[name] = original;
  };
}

function patchDate(scope, file) {
  const { Date: RealDate } = scope;
  const { now: readRealClock } = RealDate;
  let readAtMs = 0;
  let shiftMs = 0;
  const now = () => {
    const realMs = readRealClock();
    if (realMs !== readAtMs) ({ shiftMs } = readClock(file));
    readAtMs = realMs;
    return realMs + shiftMs;
  };
  const ShiftedDate = new Proxy(RealDate, {
    construct: (target, args, newTarget) => Reflect.construct(target, args.length > 0 ? args : [now()], newTarget),
  });
  return [replace(RealDate, 'now', now), replace(scope, 'Date', ShiftedDate)];
}

function patchTimers(scope, file) {
  const { setTimeout, clearTimeout, setInterval, clearInterval } = scope;
  /** Maps each pending slot timer to the interval that polls for its release. */
  const watchers = new Map();
  const clear = (timer) => {
    clearInterval(watchers.get(timer));
    watchers.delete(timer);
    clearTimeout(timer);
  };
  const apply = (_target, _this, [callback, delayMs, ...args]) => {
    if (!isSlotDelay(delayMs)) return setTimeout(callback, delayMs, ...args);
    const { releases } = readClock(file);
    const fire = () => {
      clear(timer);
      callback(...args);
    };
    const timer = setTimeout(fire, delayMs);
    watchers.set(timer, setInterval(() => readClock(file).releases > releases && fire(), POLL_MS).unref());
    return timer;
  };
  return [
    replace(scope, 'setTimeout', new Proxy(setTimeout, { apply })),
    replace(scope, 'clearTimeout', clear),
    () => watchers.forEach((watcher) => clearInterval(watcher)),
  ];
}

function patchWorkers(file) {
  class ShiftedWorker extends threads.Worker {
    constructor(script, options = {}) {
      const env = { ...(options.env ?? process.env), CLOCK_SHIFT_FILE: file };
      super(script, { ...options, env, execArgv: ['--require', join(__dirname, 'shift-clock-preload.cjs')] });
    }
  }
  return [replace(threads, 'Worker', ShiftedWorker)];
}

let restoreSteps = [];

/** Restores everything that {@link patchClock} has replaced. */
function restoreClock() {
  for (const restore of restoreSteps.splice(0)) restore();
  syncBuiltinESMExports();
}

/** Patches `Date` and the timers of each global object, and the threads that start later. Replaces an earlier patch. */
function patchClock(file, scopes) {
  restoreClock();
  restoreSteps = [
    ...scopes.flatMap((scope) => [...patchDate(scope, file), ...patchTimers(scope, file)]),
    ...patchWorkers(file),
  ];
  syncBuiltinESMExports();
}

module.exports = { patchClock, restoreClock };
