/** A temporary fleet for one demo run: its documents, keys and configuration files, and one process per party. */
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { atRest } from '@secagg/crypto';
import { sealIdentityKey } from '@secagg/crypto/internal/at-rest';
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { clusterTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { type Identity } from '@secagg/protocol/internal/core/wire/documents';
import { forEachConcurrently } from '@secagg/test-support/wait';
import { type PartyId } from '@secagg/schema';
import { type Role } from '@secagg/schema/internal/messages/fleet';
import {
  LAYOUT_V2_ROUND_VERSION,
  PAIRS_ROUND_VERSION,
  SIGNED_ROUND_VERSION,
} from '@secagg/schema/internal/messages/round';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { cleanUpOnExit } from '@secagg/fixtures/launcher';
import { type Litellm, type LitellmOptions, startLitellm } from '@secagg/sandbox/litellm';
import { ProcessFleet, type Scripts } from '@secagg/sandbox/process-fleet';
import { random } from '@secagg/test-support/random';
import { type DemoOptions } from './options';
import { type DemoPlan } from './plan';

/** The minimum number of rounds that each router's budget covers. */
const BUDGETED_ROUNDS = 30;
/** Limits concurrent starts, because starting more processes than there are cores only slows each of them down. */
const MAX_CONCURRENT_STARTS = 4;
const QUARANTINE_ROUNDS = 10;

export class DemoFleet extends ProcessFleet {
  readonly routers: readonly PartyId[];
  readonly members: readonly PartyId[];
  /** Certified routers that do not run a router-node. */
  readonly attackers: readonly PartyId[];
  /** Each router's 30-day budget, as rho. */
  readonly budgetRho: number;
  readonly operator: Identity;
  /** The token of the coordinator's login, and of every node. */
  readonly token: string;
  private readonly proxies: Litellm[] = [];
  private readonly removeExitHandlers = cleanUpOnExit((wasInterrupted) => {
    this.launcher.signalAll('SIGKILL');
    // SIGKILL would leave the workers of a proxy running.
    for (const { process } of this.proxies) process.signal('SIGTERM');
    if (wasInterrupted) this.removeFiles();
  });
  /** The time it took to start all processes. */
  startedInMs = 0;

  constructor(
    readonly options: DemoOptions,
    readonly plan: DemoPlan,
    scripts: Scripts,
  ) {
    super('demo', scripts);
    this.routers = Array.from({ length: options.routers }, (_, i) => `router-${i}` as PartyId);
    this.members = this.routers.slice(0, options.committee);
    this.budgetRho = plan.rho * Math.max(BUDGETED_ROUNDS, options.rounds);
    this.enrolSealed('coordinator', ['coordinator']);
    this.operator = this.enrolSealed('operator', ['operator']);
    for (const id of this.routers)
      this.enrolSealed(id, this.members.includes(id) ? ['router', 'committee'] : ['router']);
    this.attackers = Array.from({ length: options.malicious }, (_, i) => this.enrol(`malicious-${i}`, ['router']).id);
    const terms = clusterTerms(this.cluster, {
      min_participants_per_group: options.minParticipants,
      min_assumed_colluders: options.assumedColluders,
      max_round_rho_units: rhoToBudgetUnits(plan.rho),
      budget_rho_units: rhoToBudgetUnits(this.budgetRho),
      unsafe_no_noise: options.unsafeNoNoise,
      privacy_units: ['request'],
      layout: plan.layout,
      ...(options.malicious > 0 && { quarantine_rounds: QUARANTINE_ROUNDS }),
    });
    this.signDocuments({
      clusters: [terms],
      protocol_versions: [1, SIGNED_ROUND_VERSION, PAIRS_ROUND_VERSION, LAYOUT_V2_ROUND_VERSION],
      suites: [plan.suite],
      committee: { candidates: [...this.members], size: options.committee, threshold: options.threshold },
      freshness: { max_age_ms: DAY_MS, grace_ms: 0 },
    });
    this.writeDocuments();
    this.writeStatement();
    this.token = this.nodeToken = this.writeLogin('demo', 'operator');
    this.write('token.key', this.token, 0o600);
  }

  /** Certifies a party and seals its signing key under its store key. */
  private enrolSealed(id: string, roles: readonly Role[]): Identity {
    const identity = this.certify(id, roles);
    const sealed = sealIdentityKey(atRest(this.writeStoreKey(id), random), identity.secretKey, identity.id);
    writeFileSync(this.keyFile(id), sealed, { mode: 0o600 });
    return identity;
  }

  /** @param crashing see {@link startRouters} */
  async start(crashing: readonly string[], settings: object = {}): Promise<void> {
    const began = Date.now();
    await this.startCoordinator(this.coordinatorSettings());
    await this.startRouters(this.routers, crashing, settings);
    this.startedInMs = Date.now() - began;
  }

  /**
   * @param crashing routers that should crash between their vote and their answer
   * @param settings further settings of each node
   */
  async startRouters(ids: readonly string[], crashing: readonly string[] = [], settings: object = {}): Promise<void> {
    await forEachConcurrently(ids, MAX_CONCURRENT_STARTS, async (id) => {
      const crash = crashing.includes(id) ? { SECAGG_UNSAFE_CRASH_AT: 'after-send:vote' } : undefined;
      await this.startNode(id, { ...this.routerSettings(), ...settings }, crash);
    });
  }

  /** Starts a LiteLLM proxy whose hook uses the given router's node. */
  async startProxy(id: string, options: Omit<LitellmOptions, 'folder'>): Promise<Litellm> {
    // On a busy machine the default of 50 ms would send some calls to the default model.
    const hook = { ROUTER_NODE_URL: await this.launcher.get(id).url, ROUTER_NODE_TIMEOUT_MS: '30000' };
    const environment = { ...hook, ROUTER_NODE_TOKEN: this.token, ...options.environment };
    const proxy = await startLitellm({ ...options, environment, folder: mkdtempSync(this.at('litellm-')) });
    this.proxies.push(proxy);
    return proxy;
  }

  isRunning = (id: string): boolean => this.launcher.get(id).isRunning;

  /** Lets the demo exit while the processes continue to run. */
  async detach(): Promise<void> {
    await this.closeClients();
    this.removeExitHandlers();
    for (const process of this.launcher.processes.values()) process.release();
  }

  override async stop(): Promise<void> {
    await Promise.all(this.proxies.map(({ process }) => process.stop()));
    await super.stop();
    this.removeExitHandlers();
  }

  /** Gives each role a monitor token, so that Prometheus can scrape a fleet that is left running. */
  protected override configure(id: string, settings: object): string {
    const name = `${id === 'coordinator' ? id : 'node'}-monitor.key`;
    if (!existsSync(this.at(name))) this.write(name, Buffer.from(random(32)).toString('hex'), 0o600);
    return super.configure(id, { monitorTokenFile: this.at(name), ...settings });
  }

  protected getProcessOptions(name: string) {
    return { logFile: this.at(`${name}.log`), outlives: this.options.keep };
  }

  private coordinatorSettings() {
    const { options, plan } = this;
    return {
      storeKeyFile: this.storeKeyFile('coordinator'),
      freshnessFile: this.at('freshness.cbor'),
      loginsFile: this.at('logins'),
      clusters: [
        {
          cluster: this.cluster,
          models: plan.layout.pairs.models,
          tasks: plan.layout.pairs.tasks,
          minParticipantsPerGroup: options.minParticipants,
          maxParticipants: options.routers + options.malicious,
          privacy: {
            unit: 'request',
            rho: options.unsafeNoNoise ? 'unsafe-none' : plan.rho,
            deltaInverse: plan.deltaInverse,
          },
          sendDelayMs: plan.sendDelayMs,
          durationMs: plan.durationMs,
        },
      ],
      // All parties run on one machine, so a party that has not responded within a second or two is dead.
      timings: { reportGraceMs: 1500, answerGraceMs: 1500, proposalTimeoutMs: 20_000, undecidedTimeoutMs: 30_000 },
    };
  }

  private routerSettings() {
    const { options, plan } = this;
    return {
      tokenFile: this.at('token.key'),
      privacyUnit: 'request',
      maxRoundRho: plan.rho,
      budgetRho: this.budgetRho,
      budgetDelta: 1 / plan.deltaInverse,
      minHonestPerGroup: options.minParticipants - options.assumedColluders,
      unsafeNoNoise: options.unsafeNoNoise,
      ...plan.nodeLimits,
      retryMaxMs: 500,
      sendSpreadMs: 200,
    };
  }
}
