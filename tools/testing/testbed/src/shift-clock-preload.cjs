/** Preload this file with `--require` to make a process follow the `ShiftedClock` that CLOCK_SHIFT_FILE names. */
require('./patch-clock.cjs').patchClock(process.env.CLOCK_SHIFT_FILE, [globalThis]);
