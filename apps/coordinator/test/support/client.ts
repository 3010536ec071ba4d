/** A client that acts for a whole test fleet, so that a test needs no credentials and no running nodes. */
import { CoordinatorClient } from '@secagg/coordinator-api/coordinator/coordinator-client';
import { type CallOptions } from '@secagg/coordinator-api/http/transport';
import { type OpenRound, type Signed } from '@secagg/schema';
import { READ_HEADER } from '@secagg/schema/internal/messages/read-proof';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { type CoordinatorFleet } from './fleet';

const LONG_POLL_MS = 50_000;

export class FleetClient extends CoordinatorClient {
  /** @param now the coordinator's clock, with which the client dates its signatures */
  constructor(
    private readonly parties: CoordinatorFleet,
    private readonly origin: string,
    private readonly now = (): number => Date.now(),
  ) {
    const signRead = (target: string): string => parties.signRead(target, now());
    super({ url: origin, connections: 64, ...(parties.terms.fleet.readers && { signRead }) });
  }

  /** Returns the headers that let another HTTP client read this path and query. */
  getReadHeaders(target: string): Record<string, string> {
    return this.parties.terms.fleet.readers ? { [READ_HEADER]: this.parties.signRead(target, this.now()) } : {};
  }

  /** Sends a GET request, and returns the response whatever its status. */
  read(target: string, headers: Record<string, string> = {}): Promise<Response> {
    return fetch(this.origin + target, { headers: { ...this.getReadHeaders(target), ...headers } });
  }

  readMetrics(): Promise<string> {
    return scrapeMetrics(this.origin);
  }

  /** Polls once as each of these routers, so that the coordinator counts them as connected. */
  async connectRouters(cluster: string = this.parties.cluster, routers = this.parties.routers): Promise<void> {
    await Promise.all(routers.map(({ id }) => this.pollAs(id, cluster, Number.MAX_SAFE_INTEGER, 0)));
  }

  /** Connects the routers first if the policy has periods, because such a round needs three quarters of them. */
  override startRound(cluster: string, request: Signed, call?: CallOptions): Promise<OpenRound> {
    return this.startRoundWith(this.parties.terms.cluster.periods ? this.parties.routers : [], cluster, request, call);
  }

  /** Connects only these routers, and starts a round. */
  async startRoundWith(
    routers: readonly Identity[],
    cluster: string,
    request: Signed,
    call?: CallOptions,
  ): Promise<OpenRound> {
    await this.connectRouters(cluster, routers);
    return super.startRound(cluster, request, call);
  }

  /** Polls as every router until the schedule starts the cluster's first round. */
  async waitForFirstRound(): Promise<OpenRound> {
    const { routers, cluster } = this.parties;
    const opens = await Promise.all(routers.map(({ id }) => this.pollAs(id, cluster, 0, LONG_POLL_MS)));
    const open = opens.find((candidate) => candidate !== undefined);
    if (!open) throw new Error(`no round started within ${LONG_POLL_MS} ms`);
    return open;
  }

  /** The routers of a test have all of their data, so they accept any start of a period. */
  private pollAs(router: string, cluster: string, after: number, waitMs: number): Promise<OpenRound | undefined> {
    return this.openRound(cluster, { after, router, waitMs, mark_ms: 1 });
  }
}
