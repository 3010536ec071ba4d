/** The recommended fleet with its default schedule, whose scrapes are recorded while the test advances its clock. */
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { writeMonitorToken } from '@secagg/test-support/monitor-token';
import { Fleet } from '../../support/fleet';
import { type Environment } from '../../support/services';
import { MINUTE_MS, Recording, type Scrape, scrape } from './recording';

/** Exceeds the longest `for` duration of a page, with time for the services to notice the fault. */
export const FAULT_MINUTES = 45;

/** The clock does not affect timers, so only short polls let a node follow it quickly. */
const NODE_SETTINGS = { SECAGG_POLL_WAIT_MS: '1000' };

interface Setup {
  /** Further options of `secagg fleet init`. */
  readonly options?: string;
  /** The coordinator's environment. */
  readonly environment?: Environment;
}

export class MonitoredFleet extends Fleet {
  recording = new Recording(this.at('replay.json'));
  /** The monitor URL of every service that has ever run, because Prometheus also scrapes a stopped one. */
  private readonly targets = new Map<string, string>();

  /** Creates the fleet, starts its coordinator, and admits the nodes without starting them. */
  async create(setup?: Setup): Promise<void> {
    await this.createCoordinator(setup);
    await this.enrol();
  }

  /** Creates the fleet and starts its coordinator. */
  async createCoordinator({ options, environment }: Setup = {}): Promise<void> {
    const policy = `--owners several --nodes ${this.ids.join()} --models m --tasks chat`;
    await this.initialise({ policy, options, isScheduled: true });
    await this.addCoordinator(environment);
  }

  async addCoordinator(environment?: Environment): Promise<void> {
    await this.startCoordinator({ ...environment, ...(await this.addTarget('coordinator')) });
  }

  async addNodes(ids = this.ids): Promise<void> {
    for (const id of ids) await this.startNode(id, { ...NODE_SETTINGS, ...(await this.addTarget(id)) });
    await this.waitForNodes();
  }

  /** Starts every service, and records the fleet once it has a committee. */
  async startHealthy(setup?: Setup): Promise<void> {
    await this.create(setup);
    await this.addNodes();
    await this.waitForCommittee();
    await this.waitForPolls();
    await this.record();
  }

  waitForCommittee(): Promise<void> {
    return eventually('a committee', async () => (await this.listMembers()).length > 0);
  }

  async listMembers(): Promise<string[]> {
    return (await this.client.overview()).epoch?.members.map(({ party }) => party) ?? [];
  }

  /** Returns the host and the port that Prometheus scrapes. */
  getTarget(instance: string): string {
    return new URL(this.targets.get(instance) as string).host;
  }

  scrape(instance: string): Promise<Scrape> {
    return scrape(this.targets.get(instance) as string);
  }

  async read(instance: string, series: string): Promise<number | undefined> {
    return (await this.scrape(instance)).get(series);
  }

  waitForSample(instance: string, series: string, value: number): Promise<void> {
    return eventually(
      `${series} of ${instance} to be ${value}`,
      async () => (await this.read(instance, series)) === value,
    );
  }

  async record(): Promise<void> {
    const scrapes = new Map<string, Scrape>();
    // The coordinator's verdict is one scrape late, and a recorded scrape can last for days.
    for (const url of this.targets.values()) await scrape(url);
    for (const [instance, url] of this.targets) scrapes.set(instance, await scrape(url));
    this.recording.add(this.clock.nowMs, scrapes);
  }

  /**
   * Advances the clock, and records a scrape after each step.
   * @param options.canPoll false if the fault prevents the nodes from polling the coordinator
   */
  async pass(minutes: number, { stepMinutes = 10, canPoll = true } = {}): Promise<void> {
    for (let left = minutes; left > 0; left -= stepMinutes) {
      this.clock.advance(Math.min(left, stepMinutes) * MINUTE_MS);
      if (canPoll) await this.waitForPolls();
      await this.record();
    }
  }

  /** Waits until the running nodes have polled again, because a jump of the clock makes them all appear absent. */
  async waitForPolls(): Promise<void> {
    await eventually('every running node to poll', async () => {
      const { epoch } = await this.client.overview();
      if (epoch?.members.some(({ party, answers }) => this.nodes.has(party) && !answers)) return false;
      return Number(await this.read('coordinator', 'federation_nodes_active')) >= this.nodes.size;
    });
    for (const id of this.nodes.keys())
      await eventually(
        `${id} to compare its clock`,
        async () => Math.abs(Number(await this.read(id, 'secure_agg_clock_offset_seconds'))) < 30,
      );
  }

  /** Returns the settings of a new monitor port. */
  async addTarget(instance: string): Promise<Environment> {
    const port = await freePort();
    this.targets.set(instance, `http://127.0.0.1:${port}`);
    return {
      SECAGG_MONITOR_HOST: '127.0.0.1',
      SECAGG_MONITOR_PORT: String(port),
      SECAGG_MONITOR_TOKEN_FILE: writeMonitorToken(this.root),
    };
  }
}
