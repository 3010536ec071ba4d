import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { AuthorityCopy } from '../../../test/support/authority-copy';
import { json } from '../../../test/support/secagg';
import { CHOICES_FILE } from '../../fleet-directory/cluster-choices';

let root: string;
beforeEach(() => (root = mkdtempSync(join(tmpdir(), 'secagg-colluders-'))));
afterEach(() => rmSync(root, { recursive: true }));

const run = (command: string, { directory }: AuthorityCopy) => json(...command.split(' '), '--dir', directory.path);

async function createFleetOfFour(): Promise<AuthorityCopy> {
  const fleet = new AuthorityCopy(join(root, 'fleet'));
  await run('fleet init acme --models m --nodes a,b,c,d', fleet);
  return fleet;
}

function readTerms({ directory }: AuthorityCopy, index = 0) {
  const cluster = directory.policy().clusters[index];
  return { colluders: cluster.min_assumed_colluders, minimum: cluster.min_participants_per_group };
}

describe('when the directory has no record that the operator lowered the colluders', () => {
  it('retains them in a fleet that was created without named nodes', async () => {
    const fleet = await AuthorityCopy.create(root, '--assumed-colluders', '0');
    rmSync(fleet.directory.at(CHOICES_FILE));
    for (const id of ['a', 'b', 'c', 'd', 'e']) fleet.admit(id);
    expect(readTerms(fleet).colluders).toBe(1);
  });

  it('retains them in a cluster that was added later', async () => {
    const fleet = await createFleetOfFour();
    await run('fleet policy --cluster default --members a,b,c,d', fleet);
    await run('fleet policy --cluster eu --models m --members a,b,c,d,e --assumed-colluders 0', fleet);
    rmSync(fleet.directory.at(CHOICES_FILE));
    await run('fleet issue e --roles router', fleet);
    await run('fleet roster', fleet);
    expect(readTerms(fleet, 1).colluders).toBe(1);
  });
});

describe('when another copy of the directory has raised the colluders', () => {
  let fleet: AuthorityCopy;
  beforeEach(async () => {
    fleet = await createFleetOfFour();
    const maintainer = fleet.copy();
    maintainer.admit('e');
    fleet.merge(maintainer.documents);
  });

  it('leaves two honest routers after a revocation', () => {
    fleet.revoke('e');
    expect(readTerms(fleet)).toEqual({ colluders: 2, minimum: 4 });
  });

  it('leaves two honest routers in the next policy', async () => {
    fleet.revoke('e');
    await run('fleet policy --cluster default', fleet);
    expect(readTerms(fleet)).toEqual({ colluders: 2, minimum: 4 });
  });
});
