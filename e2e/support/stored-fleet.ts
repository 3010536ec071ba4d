/**
 * A fleet that starts from the files that an earlier release has written. See tools/testing/testbed/stored-fleets.
 *
 * @example
 * ```ts
 * const fleet = await StoredFleet.open('0.18.0');
 * const { signal } = await fleet.readResult(1);
 * await fleet.close();
 * ```
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { freePort } from '@secagg/test-support/ports';
import { readManifest, type Manifest, unpackFleet } from '@secagg/testbed/stored-fleets/archive';
import { Fleet } from './fleet';
import { type Environment, type Running } from './services';

export class StoredFleet extends Fleet {
  private constructor(readonly manifest: Manifest) {
    super(manifest.nodes);
    this.cluster = manifest.cluster;
  }

  /** Unpacks the files, and sets the clock to the time at which the fleet stopped. Starts no service. */
  static async unpack(name: string): Promise<StoredFleet> {
    const fleet = new StoredFleet(readManifest(name));
    const port = await freePort();
    unpackFleet(name, fleet.root, port);
    fleet.url = `http://127.0.0.1:${port}`;
    fleet.clock.advance(fleet.manifest.timeMs - fleet.clock.nowMs);
    return fleet;
  }

  /** Unpacks the files, and starts the coordinator and every node with their stored configuration. */
  static async open(name: string): Promise<StoredFleet> {
    const fleet = await StoredFleet.unpack(name);
    try {
      await fleet.startCoordinator();
      await Promise.all(fleet.ids.map((id) => fleet.startNode(id)));
      return fleet;
    } catch (error) {
      await fleet.close();
      throw error;
    }
  }

  /** Restores one of the fleet's backups into the empty database that `DATABASE_URL` or `SECAGG_DATA_DIR` selects. */
  async restore(file: string, database: Environment): Promise<void> {
    const args = ['restore', this.at(file), database.SECAGG_DATA_DIR ?? '--postgres'];
    if (database.SECAGG_DATA_DIR) return void (await this.secagg(...args, '--json'));
    const env = { PATH: process.env.PATH, ...database, ...this.clock.environment };
    await promisify(execFile)(process.execPath, [findShippedProgram('cli'), ...args], { env });
  }

  override startCoordinator(environment: Environment = {}, program = this.program): Promise<Running> {
    return super.startCoordinator({ SECAGG_LOGINS_FILE: this.at('logins'), ...environment }, program);
  }
}
