/** Runs a coordinator inside the test process, on a free port. */
import { utimesSync } from 'node:fs';
import { type HostOptions } from '@secagg/host';
import { until } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { type Service, startCoordinator } from '../../src/service';
import { FleetClient } from './client';
import { type CoordinatorFleet } from './fleet';
import { HttpMember, type UnsafeHost } from './parties';

let files = 0;

export class InProcessCoordinator {
  private readonly members: { member: HttpMember; serving: Promise<void> }[] = [];

  private constructor(
    readonly fleet: CoordinatorFleet,
    readonly service: Service,
    readonly client: FleetClient,
    readonly configFile: string,
  ) {}

  /** `changedMs` is the modification time of the configuration file, which replicas compare. */
  static async start(
    fleet: CoordinatorFleet,
    config: object = fleet.config(),
    { changedMs = 0, ...options }: HostOptions & { readonly changedMs?: number } = {},
  ): Promise<InProcessCoordinator> {
    const configFile = fleet.write(`config-${(files += 1)}.json`, JSON.stringify(config));
    utimesSync(configFile, new Date(), new Date(changedMs));
    const service = await startCoordinator(configFile, {
      logger: pino({ level: process.env.TEST_LOG ?? 'silent' }),
      onFailure: (error) => {
        throw error;
      },
      ...options,
    });
    return new InProcessCoordinator(fleet, service, new FleetClient(fleet, service.url, options.now), configFile);
  }

  get origin(): string {
    return this.service.url;
  }

  /** Starts the first `count` candidates as members. They run until the coordinator is stopped. */
  startCommittee(count: number, unsafeHost?: UnsafeHost): HttpMember[] {
    for (const identity of this.fleet.routers.slice(0, count)) {
      const member = new HttpMember(this.fleet.view, identity, unsafeHost);
      this.members.push({ member, serving: member.serve(() => this.origin) });
    }
    return this.members.map(({ member }) => member);
  }

  async waitForEpoch(): Promise<void> {
    await until(async () => (await this.client.currentEpoch()) !== undefined);
  }

  async releaseNow(): Promise<void> {
    await this.service.applyRetention();
  }

  async stop(): Promise<void> {
    for (const { member } of this.members) member.stop();
    await Promise.all(this.members.map(({ serving }) => serving));
    await this.client.close();
    await this.service.close();
  }
}
