/** A fleet for the tests of the maintainer's commands. Its coordinator runs from a copy of its own directory. */
import { cpSync, existsSync } from 'node:fs';
import { type FleetView, verifyFleet } from '@secagg/protocol';
import { freePort } from '@secagg/test-support/ports';
import { withCoordinator } from '../../apps/cli/src/services';
import { json, secagg } from '../../apps/cli/test/support/secagg';
import { Fleet } from './fleet';
import { type Running } from './services';

export class MaintainedFleet extends Fleet {
  readonly file = this.directory.at('invitations.txt');

  async init(options: string): Promise<Record<string, unknown>> {
    this.url ||= `http://127.0.0.1:${await freePort()}`;
    return this.json(`fleet init acme --models m --tasks chat --coordinator ${this.url} ${options}`);
  }

  override startCoordinator(): Promise<Running> {
    cpSync(this.directory.at('parties', 'coordinator'), this.at('server'), { recursive: true });
    return this.services.embed('coordinator', this.at('server', 'coordinator.json'), {});
  }

  run(command: string, directory = 'fleet'): ReturnType<typeof secagg> {
    return secagg(...command.split(' '), '--dir', this.at(directory));
  }

  json(command: string, directory = 'fleet'): ReturnType<typeof json> {
    return json(...command.split(' '), '--dir', this.at(directory), '--json');
  }

  /** Returns the node's own invitation file, which only fleets with several owners have, or else the shared file. */
  findInvitationFile(name: string): string {
    const own = this.directory.at('invitations', `${name}.txt`);
    return existsSync(own) ? own : this.file;
  }

  join(name: string, ...options: string[]): ReturnType<typeof secagg> {
    return secagg('join', this.url, `@${this.findInvitationFile(name)}`, '--dir', this.at(name), ...options);
  }

  async maintain(directory = 'fleet'): Promise<string[]> {
    return (await this.json('fleet maintain --once', directory)).events as string[];
  }

  async admit(...names: string[]): Promise<void> {
    for (const name of names) expect(await this.join(name)).toMatchObject({ status: 0 });
    expect(await this.maintain()).toEqual(expect.arrayContaining(names.map((name) => `approved ${name}`)));
  }

  fetchPublished(): Promise<FleetView> {
    return withCoordinator(this.url, { directory: this.directory }, async (client) =>
      verifyFleet(this.directory.publicKey(), await client.fleet()),
    );
  }
}
