/** Runs a coordinator inside the test process, on a free port. */
import { CoordinatorClient } from '@secagg/client';
import { type ServiceEnvironment } from '@secagg/host';
import { until } from '@secagg/testbed/wait';
import { pino } from 'pino';
import { readConfig } from '../../src/config';
import { type Files, type Service, startCoordinator } from '../../src/service';
import { type TestFleet } from './fleet';
import { HttpMember, type UnsafeHost } from './parties';

export class InProcessCoordinator {
  private readonly members: { member: HttpMember; serving: Promise<void> }[] = [];

  private constructor(
    readonly fleet: TestFleet,
    readonly service: Service,
    readonly client: CoordinatorClient,
  ) {}

  static async start(
    fleet: TestFleet,
    config: object = fleet.config(),
    surroundings: Partial<ServiceEnvironment> = {},
    files: Files = {},
  ): Promise<InProcessCoordinator> {
    const given = {
      logger: pino({ level: process.env.TEST_LOG ?? 'silent' }),
      onFailure: (error: unknown) => {
        throw error;
      },
      ...surroundings,
    };
    const service = await startCoordinator(readConfig({ SECAGG_CONFIG: fleet.writeConfig(config) }), given, files);
    return new InProcessCoordinator(
      fleet,
      service,
      new CoordinatorClient({ url: `http://127.0.0.1:${service.port}`, connections: 64 }),
    );
  }

  get origin(): string {
    return `http://127.0.0.1:${this.service.port}`;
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
    await this.service.release();
  }

  async stop(): Promise<void> {
    for (const { member } of this.members) member.stop();
    await Promise.all(this.members.map(({ serving }) => serving));
    await this.client.close();
    await this.service.close();
  }
}
