/**
 * Makes a thread follow a `ShiftedClock`. The clock's file contains the shift in milliseconds. For each send slot, the
 * thread creates a file next to it, and the test fires the slot's timer by deleting that file.
 */
const { existsSync, readFileSync, rmSync, writeFileSync } = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const { dirname, join } = require('node:path');
const threads = require('node:worker_threads');

/** The function in apps/router-node/src/rounds/slot.ts that sets the slot's timer. Every release has the same name. */
const SLOT_FUNCTION = 'untilSlot';
const POLL_MS = 20;

let slotCount = 0;

/** Reads V8's call sites (https://v8.dev/docs/stack-trace-api), because formatting a stack for every timer is slow. */
function listCallers() {
  const { prepareStackTrace } = Error;
  Error.prepareStackTrace = (_error, callSites) => callSites;
  const callSites = new Error().stack;
  Error.prepareStackTrace = prepareStackTrace;
  return callSites.map((callSite) => callSite.getFunctionName());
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
    if (realMs !== readAtMs) shiftMs = Number(readFileSync(file, 'utf8'));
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
  /** Maps the timer of each pending slot to its file, and to the interval that polls for that file's deletion. */
  const slots = new Map();
  const stopPolling = (timer) => {
    clearInterval(slots.get(timer)?.poll);
    slots.delete(timer);
  };
  const cancel = (timer) => {
    if (slots.has(timer)) rmSync(slots.get(timer).path, { force: true });
    stopPolling(timer);
    clearTimeout(timer);
  };
  const setSlotTimer = (callback, delayMs) => {
    const path = join(dirname(file), `slot-${process.pid}-${++slotCount}`);
    writeFileSync(path, '');
    // A slot that passes in real time leaves its file, so that the test still finds it.
    const fire = () => {
      stopPolling(timer);
      clearTimeout(timer);
      callback();
    };
    const timer = setTimeout(fire, delayMs);
    const poll = setInterval(() => existsSync(path) || fire(), POLL_MS).unref();
    slots.set(timer, { path, poll });
    return timer;
  };
  const apply = (_target, _this, args) =>
    listCallers().includes(SLOT_FUNCTION) ? setSlotTimer(...args) : setTimeout(...args);
  return [
    replace(scope, 'setTimeout', new Proxy(setTimeout, { apply })),
    replace(scope, 'clearTimeout', cancel),
    () => slots.forEach(({ poll }) => clearInterval(poll)),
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

module.exports = { listCallers, patchClock, restoreClock };
