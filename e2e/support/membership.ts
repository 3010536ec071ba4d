/** The steps of tests that invite, admit and revoke nodes without running rounds. */
import { cpSync, existsSync, rmSync } from 'node:fs';
import { type FleetView, verifyFleet } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { freePort } from '@secagg/test-support/ports';
import { withCoordinator } from '../../apps/cli/src/requests/clients';
import { unpackEarlierFleet } from '../../apps/cli/test/support/earlier-fleet';
import { secagg } from '../../apps/cli/test/support/secagg';
import { type Fleet } from './fleet';
import { type Running } from './services';

/** Runs `fleet init` for the pair `m:chat`. Unlike `Fleet.initialise`, it leaves the policy and the plan as they are. */
export async function initFleet(fleet: Fleet, options: string): Promise<Record<string, unknown>> {
  fleet.url ||= `http://127.0.0.1:${await freePort()}`;
  return fleet.json(`fleet init ${fleet.name} --models m --tasks chat --coordinator ${fleet.url} ${options}`);
}

/**
 * Like {@link initFleet}, but unpacks what release 0.18.0 has written, and sets the fleet's clock to that time. By
 * default, its fleets have no owners.
 * @param later the commands that the release has run after `fleet init`
 */
export async function initFleetWithoutOwners(fleet: Fleet, options: string, ...later: string[]): Promise<void> {
  fleet.url ||= `http://127.0.0.1:${await freePort()}`;
  await unpackEarlierFleet(
    fleet.directory.path,
    [`--models m --tasks chat ${options}`, ...later],
    fleet.url,
    fleet.clock,
  );
}

/**
 * Starts the coordinator from a copy of its directory, in `server`, so that it never sees the maintainer's files. It
 * does not install the fleet's clock, so a test can mock `Date.now` for the CLI alone.
 */
export function deployCoordinator(fleet: Fleet): Promise<Running> {
  cpSync(fleet.directory.at('parties', 'coordinator'), fleet.at('server'), { recursive: true });
  return fleet.services.embed('coordinator', fleet.at('server', 'coordinator.json'), {});
}

export const locateSharedInvitations = (fleet: Fleet): string => fleet.directory.at('invitations.txt');

/** Returns the node's own invitation file, which only fleets with several owners have, or else the shared file. */
export function findInvitationFile(fleet: Fleet, name: string): string {
  const own = fleet.directory.at('invitations', `${name}.txt`);
  return existsSync(own) ? own : locateSharedInvitations(fleet);
}

export function joinFleet(fleet: Fleet, name: string, ...options: string[]): ReturnType<typeof secagg> {
  return secagg('join', fleet.url, `@${findInvitationFile(fleet, name)}`, '--dir', fleet.at(name), ...options);
}

/** Runs one pass of the maintainer, and returns its events. */
export async function maintain(fleet: Fleet, directory = 'fleet'): Promise<string[]> {
  return (await fleet.json('fleet maintain --once', directory)).events as string[];
}

/** Lets the nodes join, and expects the maintainer to approve them. */
export async function admit(fleet: Fleet, ...names: string[]): Promise<void> {
  for (const name of names) expect(await joinFleet(fleet, name)).toMatchObject({ status: 0 });
  expect(await maintain(fleet)).toEqual(expect.arrayContaining(names.map((name) => `approved ${name}`)));
}

/** Returns the verified documents that the coordinator serves. */
export function fetchPublished(fleet: Fleet): Promise<FleetView> {
  return withCoordinator(fleet.url, { directory: fleet.directory }, async (client) =>
    verifyFleet(fleet.directory.publicKey(), await client.fleet()),
  );
}

/** Returns the names that the coordinator's roster admits. */
export async function listMembers(fleet: Fleet): Promise<string[]> {
  const { certificates, revoked } = await fetchPublished(fleet);
  return [...certificates.values()].flatMap(({ id, serial }) => (revoked.has(serial) ? [] : id));
}

/** Replaces one directory under the fleet's root with a copy of another. */
export function replaceDirectory(fleet: Fleet, target: string, source: string): void {
  rmSync(fleet.at(target), { recursive: true, force: true });
  cpSync(fleet.at(source), fleet.at(target), { recursive: true });
}
