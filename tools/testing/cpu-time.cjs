/** Measures the CPU time of the specs for the summary of .ci/run. */
const { existsSync, readFileSync } = require('node:fs');

const STAT = '/proc/self/stat';
/** Linux reports CPU time to programs in hundredths of a second (`USER_HZ`). */
const TICKS_PER_SECOND = 100;

/**
 * Returns the CPU time in seconds of this process, its threads and the child processes that have exited. On systems
 * other than Linux, the time of child processes is not available, so the result is undefined.
 */
function readCpuSeconds() {
  if (!existsSync(STAT)) return undefined;
  const stat = readFileSync(STAT, 'utf8');
  // The command name can contain spaces. After it, fields 11 to 14 are utime, stime, cutime and cstime; see proc(5).
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS_PER_SECOND;
}

module.exports = { readCpuSeconds };
