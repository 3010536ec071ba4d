/** Measures the CPU time of the specs for the summary of .ci/run. */
const { existsSync, readFileSync } = require('node:fs');

/** Linux reports CPU time to programs in hundredths of a second (`USER_HZ`). */
const TICKS_PER_SECOND = 100;

/** Returns the contents of a file in /proc/PID, or an empty string if the process has exited. */
function readProcessFile(pid, name) {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}

function countTicks(pid) {
  // Read the children first, because a child's time moves to its parent when the child exits.
  const children = readProcessFile(pid, `task/${pid}/children`).split(' ').filter(Boolean).map(countTicks);
  const stat = readProcessFile(pid, 'stat');
  // The command name can contain spaces. After it, fields 11 to 14 are utime, stime, cutime and cstime; see proc(5).
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return [...children, ...fields.slice(11, 15)].reduce((sum, ticks) => sum + Number(ticks), 0);
}

/**
 * Returns the CPU time in seconds of this process and its descendants. It includes those that are still running.
 * On systems other than Linux, the result is undefined.
 */
function readCpuSeconds() {
  return existsSync('/proc/self/stat') ? countTicks(process.pid) / TICKS_PER_SECOND : undefined;
}

module.exports = { readCpuSeconds };
