/**
 * A fleet in a temporary directory, with one child process per party, on the real clock. It serves the demo and the
 * benchmarks, which add their policies. Specs use the fleet in `e2e/support` instead.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CoordinatorClient, RouterNodeClient } from '@secagg/client';
import { FleetFiles } from '@secagg/fixtures/fleet';
import { type ProcessSpec, type ServiceProcess } from '@secagg/fixtures/processes';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { type OpenRound, type RoundPhase } from '@secagg/schema';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { type OperatorRequest } from '@secagg/schema/internal/messages/operator';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { Launcher } from '@secagg/fixtures/launcher';
import { pollUntil } from '@secagg/test-support/wait';

export interface Scripts {
  readonly coordinator: string;
  readonly routerNode: string;
}

type RoundRequest = Pick<Extract<OperatorRequest, { action: 'start-round' }>, 'overrides' | 'force'>;

/** The timeout is long because every party of a large fleet first verifies thousands of certificates. */
const EPOCH_TIMEOUT_MS = 180_000;

export abstract class ProcessFleet extends FleetFiles {
  abstract readonly operator: Identity;
  readonly launcher = new Launcher();
  /** The client of the first coordinator, once it has started. */
  api!: CoordinatorClient;
  /** The token of every node, if they have one. */
  protected nodeToken: string | undefined;
  private readonly clients = new Map<string, RouterNodeClient>();

  constructor(
    name: string,
    private readonly scripts: Scripts,
  ) {
    super({ name, folder: mkdtempSync(join(tmpdir(), `secagg-${name}-`)) });
  }

  get coordinator(): ServiceProcess {
    return this.launcher.get('coordinator');
  }

  async startCoordinator(settings: object, name = 'coordinator'): Promise<ServiceProcess> {
    const config = this.configureCoordinator(settings, name);
    const service = this.launcher.start(name, this.scripts.coordinator, config, this.getProcessOptions(name));
    const url = await service.url;
    this.api ??= new CoordinatorClient({ url, connections: 32 });
    return service;
  }

  async startNode(id: string, settings: object = {}, environment = {}): Promise<ServiceProcess> {
    const config = this.configureRouter(id, await this.coordinator.url, settings);
    const options = { ...this.getProcessOptions(id), environment };
    const service = this.launcher.start(id, this.scripts.routerNode, config, options);
    const url = await service.url;
    // A restarted node listens on a different port.
    void this.clients.get(id)?.close();
    this.clients.set(id, new RouterNodeClient({ url, token: this.nodeToken, connections: 2 }));
    return service;
  }

  router(id: string): RouterNodeClient {
    const client = this.clients.get(id);
    if (!client) throw new Error(`${id} was not started`);
    return client;
  }

  /**
   * Polls until `read` returns a value.
   * @throws Error with the end of the party's log, after `limitMs`
   */
  async waitFor<T>(what: string, party: string, limitMs: number, read: () => Promise<T | undefined>): Promise<T> {
    let value: T | undefined;
    if (await pollUntil(async () => (value = await read()) !== undefined, limitMs)) return value as T;
    throw new Error(`timed out waiting for ${what}\n${this.launcher.get(party).readLogTail(12)}`);
  }

  async waitForEpoch(): Promise<void> {
    await this.waitFor('the first epoch', 'coordinator', EPOCH_TIMEOUT_MS, () => this.api.currentEpoch());
  }

  async startRound(options: RoundRequest = {}): Promise<OpenRound & { readonly round: number }> {
    const request = this.request(this.operator, { action: 'start-round', cluster: this.cluster, ...options });
    const open = await this.api.startRound(this.cluster, request);
    return { ...open, round: roundConfigMessage.decode(open.announcement.body).round };
  }

  /** Returns as soon as the round has finished, because it waits in a long poll. */
  waitForOutcome(round: number, limitMs = 120_000): Promise<RoundPhase> {
    return this.waitFor(`round ${round} to finish`, 'coordinator', limitMs, async () => {
      const phase = (await this.api.roundStatus(this.cluster, round, { waitMs: 25_000 }))?.phase;
      return phase && isFinalPhase(phase) ? phase : undefined;
    });
  }

  async stop(): Promise<void> {
    await this.closeClients();
    await this.launcher.killAll();
  }

  removeFiles(): void {
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }

  protected abstract getProcessOptions(name: string): Partial<ProcessSpec>;

  protected async closeClients(): Promise<void> {
    await Promise.all([this.api?.close(), ...[...this.clients.values()].map((client) => client.close())]);
  }
}
