/** Signs the `requests.json` that release 0.15.0 has written for an offline authority. */
import { listMembers } from '../support/membership';
import { StoredFleet } from '../support/stored-fleet';

let fleet: StoredFleet;
afterAll(() => fleet.close());

it('admits the node that was waiting during the upgrade', async () => {
  fleet = await StoredFleet.open('offline-requests');
  expect(await listMembers(fleet)).not.toContain('tokyo');
  await fleet.operate('fleet sign requests.json --all --out signed.json --dir offline/fleet');
  await fleet.operate('fleet publish --signed signed.json');
  expect(await listMembers(fleet)).toContain('tokyo');
});
