/**
 * Preload this file to keep the commands that Nx starts in the caller's session. Linux divides CPU time equally between
 * sessions, and applies `nice` only within a session (see "The autogroup feature" in sched(7)).
 */
const childProcess = require('node:child_process');

const { spawn } = childProcess;
childProcess.spawn = (...args) => spawn(...args.map((arg) => (arg?.detached ? { ...arg, detached: false } : arg)));
