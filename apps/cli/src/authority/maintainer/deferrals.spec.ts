import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Invitation } from '@secagg/schema';
import { json } from '../../../test/support/secagg';
import { FleetDirectory } from '../directory/fleet-directory';
import { DAY_MS } from '../signing/documents';
import { deferAdmissions, type LatestResults } from './deferrals';

const root = mkdtempSync(join(tmpdir(), 'secagg-cli-'));
const directory = new FleetDirectory(join(root, 'fleet'));
const INIT =
  'fleet init trial --coordinator https://secagg.example --owners several ' +
  '--nodes a,b,c,d,e,f --candidates a,b,c,g --models small';
beforeAll(() => json(...INIT.split(' '), '--dir', directory.path));
afterAll(() => rmSync(root, { recursive: true }));

describe('when three new routers would raise the minimum above the six running routers', () => {
  it('defers all of them except the committee candidate', () => {
    const [{ cluster }] = directory.policy().clusters;
    const terms = { cluster, roles: ['router'], not_after_ms: Date.now() + DAY_MS };
    const invitations = ['g', 'h', 'i'].map(
      (id, index) => ({ ...terms, id, public_key: new Uint8Array(32).fill(index) }) as Invitation,
    );
    const results: LatestResults = new Map([[cluster, { aggregation_round: 1, participant_count: 6 }]]);
    expect([...deferAdmissions(directory, invitations, results).keys()]).toEqual(['h', 'i']);
  });
});
