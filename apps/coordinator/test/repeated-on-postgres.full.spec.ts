/**
 * Repeats on PostgreSQL every spec that starts a coordinator without choosing its database. To run one of them, pass
 * its file name to `-t`.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join, sep } from 'node:path';
import type * as replicas from '../src/replicas';
// Load the checks first, so that their hooks belong to this whole file and not to the first repeated spec.
import './support/coordinator-checks';
import { CoordinatorFleet } from './support/fleet';
import { onPostgres } from './support/on-postgres';

/** The subject of these specs is the embedded database: its file, its lock, its disk and its clock. */
const EMBEDDED_ONLY = ['faults.full.spec.ts', 'replay-after-restore.spec.ts'];

const systemClock = Date.now;

// A replica takes its time from the server, whose clock a test cannot move in step with its own. If a test supplies a
// clock, the replica therefore uses that clock. Its statements and its leases are unchanged.
jest.mock('../src/replicas', (): typeof replicas => {
  const actual = jest.requireActual<typeof replicas>('../src/replicas');
  return {
    ...actual,
    async openReplica(needs, url) {
      const backend = await actual.openReplica(needs, url);
      return needs.now === systemClock ? backend : { ...backend, now: needs.now };
    },
  };
});

/** Omits the slow and scheduled specs, and those that start PostgreSQL themselves. */
function isRepeated(path: string): boolean {
  if (!/^[^.]+(\.full)?\.spec\.ts$/.test(path) || EMBEDDED_ONLY.includes(path)) return false;
  const source = readFileSync(join(__dirname, path), 'utf8');
  return /^import .*\/test-coordinator';$/m.test(source) && !/^import .*[/-]postgres';$/m.test(source);
}

const specs = readdirSync(__dirname, { recursive: true, encoding: 'utf8' })
  .map((path) => path.replaceAll(sep, '/'))
  .filter(isRepeated)
  .sort();

onPostgres([
  (store) => {
    CoordinatorFleet.defaultStore = store;
    for (const spec of specs) describe(spec, () => void jest.requireActual(join(__dirname, spec)));
  },
]);
