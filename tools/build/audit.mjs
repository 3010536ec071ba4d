/**
 * Fails if a package that Secagg installs or bundles has a security advisory, unless `.github/audit-exceptions.json`
 * gives a reason for that advisory's id. It also fails if the registry returns no report, or an exception is unused.
 */
import { readFileSync } from 'node:fs';
import { runOnShippedLock } from './shipped-lock.mjs';

const EXCEPTIONS = '.github/audit-exceptions.json';

const exceptions = new Map(Object.entries(JSON.parse(readFileSync(EXCEPTIONS, 'utf8'))));
// If npm is configured to be offline, it prints an empty report without a request.
const { stdout } = runOnShippedLock(['audit', '--json', '--offline=false']);
const { vulnerabilities } = JSON.parse(stdout);
if (!vulnerabilities) {
  console.error(`the registry returned no audit report, so nothing was checked: ${stdout}`);
  process.exit(1);
}

// A string in `via` only names a vulnerable dependency, which has an entry of its own.
const advisories = Object.values(vulnerabilities)
  .flatMap(({ via }) => via.filter((source) => typeof source !== 'string'))
  .map((advisory) => ({ ...advisory, id: advisory.url.split('/').at(-1) }));
const problems = advisories
  .filter(({ id }) => !exceptions.has(id))
  .map(
    ({ id, name, severity, title }) => `${id} (${severity}) affects ${name}: ${title}; update it, or add an exception`,
  );
for (const [id, reason] of exceptions) {
  if (typeof reason !== 'string' || reason.trim() === '') problems.push(`the exception for ${id} has no reason`);
  else if (advisories.some((advisory) => advisory.id === id)) console.log(`${id} is accepted: ${reason}`);
  else problems.push(`${id} affects no shipped package; remove it from ${EXCEPTIONS}`);
}

for (const problem of problems) console.error(problem);
if (problems.length > 0) process.exitCode = 1;
else console.log('no shipped package has an open advisory');
