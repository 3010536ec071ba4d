/**
 * Makes a process experience each advance of its `ShiftedClock` as elapsed time, where that clock alone would move only
 * the date. The monotonic clock advances too, and SIGUSR2 runs the intervals and ends the sleeps that have become due.
 * Other timers are timeouts of requests. They remain in real time, because a skip must not fail a request.
 *
 * A maintainer prints a line after each pass, and makes its next pass only on the signal, so no skip interrupts a pass.
 */
const { readFileSync } = require('node:fs');
const { isMainThread } = require('node:worker_threads');
const { listCallers } = require('./patch-clock.cjs');

/** The functions whose promises are `pause` and the wait of a long poll. The bundler may append a number. */
const SLEEPING_FUNCTION = /^(timer|poll)\d*$/;
const MAINTAINER_LOOP = 'maintainUntil';
const MAX_TIMER_MS = 2 ** 31 - 1;
/** Shorter timers fire soon anyway, and reading the stack for each would be slow. */
const MIN_SLEEP_MS = 500;

function patchMonotonicClock() {
  const readRealClock = performance.now.bind(performance);
  const readShift = () => Number(readFileSync(process.env.CLOCK_SHIFT_FILE, 'utf8'));
  const initialShiftMs = readShift();
  let readAtMs = -Infinity;
  let skippedMs = 0;
  performance.now = () => {
    const realMs = readRealClock();
    if (realMs - readAtMs >= 1) {
      skippedMs = readShift() - initialShiftMs;
      readAtMs = realMs;
    }
    return realMs + skippedMs;
  };
}

function patchTimers() {
  const { setTimeout, clearTimeout, setInterval } = globalThis;
  /** Maps each timer that a skip can fire to its due time and its callback. */
  const timers = new Map();
  globalThis.clearTimeout = globalThis.clearInterval = (timer) => {
    timers.delete(timer);
    clearTimeout(timer);
  };
  const setSleep = (callback, realDelayMs, dueMs) => {
    const fire = () => {
      globalThis.clearTimeout(timer);
      callback();
    };
    const timer = setTimeout(fire, realDelayMs);
    timers.set(timer, { dueMs, fire });
    return timer;
  };
  const apply = (_target, _this, args) => {
    const [callback, delayMs] = args;
    const callers = delayMs >= MIN_SLEEP_MS ? listCallers() : [];
    if (!SLEEPING_FUNCTION.test(callers[callers.indexOf('Promise') + 1])) return setTimeout(...args);
    if (!callers.includes(MAINTAINER_LOOP)) return setSleep(callback, delayMs, performance.now() + delayMs);
    console.log(JSON.stringify({ event: 'finished a pass' }));
    return setSleep(callback, MAX_TIMER_MS, 0);
  };
  globalThis.setTimeout = new Proxy(setTimeout, { apply });
  globalThis.setInterval = (callback, delayMs, ...args) => {
    const schedule = () => timers.set(timer, { dueMs: performance.now() + delayMs, fire });
    const fire = () => {
      schedule();
      callback(...args);
    };
    const timer = setInterval(fire, delayMs);
    schedule();
    return timer;
  };
  process.on('SIGUSR2', () => {
    for (const [timer, { dueMs, fire }] of [...timers]) if (timers.has(timer) && dueMs <= performance.now()) fire();
  });
}

if (isMainThread) {
  patchMonotonicClock();
  patchTimers();
}
