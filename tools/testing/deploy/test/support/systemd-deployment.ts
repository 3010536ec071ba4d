/**
 * A fleet on machines with a real systemd, on which a spec follows the manual: the maintainer's machine, a server with
 * nginx and a private certificate authority, and four members.
 *
 * The commands differ from the printed ones only in the server's name, the members, the period and the rehearsal's
 * budget. The machines have no network, so `npm install` runs on the host, and its result is copied in.
 */
import { cpSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type PublishedSignal } from '@secagg/client';
import { checkPackagedPrograms } from '@secagg/fixtures/programs';
import { findEntry } from '@secagg/schema/internal/layout/displayed-values';
import { workspace } from '../../src/files';
import { exec } from './buildah';
import { Machines } from './machines';

export const MEMBERS = ['berlin', 'lagos', 'lima', 'osaka'];
export const MACHINES = ['maintainer', 'server', ...MEMBERS];
export const HOST = 'fleet.test';
const MAINTAINER_HOME = '/var/lib/secagg-maintainer';
export const FLEET_DIRECTORY = `${MAINTAINER_HOME}/fleet`;
export const SHORT_PERIOD = '--every-s 120 --budget-epsilon 250';
/** A round is due every two minutes, and a busy host can miss several. */
const WAIT_MS = 1_200_000;
const POLL_MS = 10_000;
const NPM_INSTALL = /^npm install --global --ignore-scripts --prefix \/opt\/secagg \.\/secagg-VERSION\.tgz$/m;
/** The models of "Choose the policy", and the success rates that examples/traffic.mjs gives them. */
const SUCCESS_RATES = { 'gpt-4o': 0.9, 'gpt-4o-mini': 0.98 };
export const MODELS = Object.keys(SUCCESS_RATES).join();

/** Returns the shell blocks under a heading of a page in docs, up to the next heading of any level. */
export function readBlocks(page: string, heading: string): string[] {
  const sections = readFileSync(join(workspace, `docs/${page}.md`), 'utf8').split(/^#{2,} /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? '';
  const blocks = [...section.matchAll(/^```sh\n(.*?)\n```$/gms)].map(([, block]) => block);
  if (blocks.length === 0) throw new Error(`${page}.md has no commands under "${heading}"`);
  return blocks;
}

/** Returns the command that reads the metrics of the coordinator or a node, with the token that its unit names. */
export function toScrape(port: number): string {
  const unit = port === 9400 ? 'secagg-coordinator' : 'secagg-join';
  const file = `$(systemctl show --property=Environment ${unit} | grep -o '/etc/secagg/[a-z-]*monitor.key')`;
  return `curl -fsS -H "Authorization: Bearer $(cat ${file})" 127.0.0.1:${port}/metrics`;
}

/** Polls slowly, because every check starts a process. A check that throws is repeated. */
export async function waitFor<T>(what: string, check: () => Promise<T | false>): Promise<T> {
  let lastError: unknown;
  for (const deadline = Date.now() + WAIT_MS; Date.now() < deadline; await sleep(POLL_MS)) {
    try {
      const value = await check();
      if (value !== false) return value;
    } catch (error) {
      lastError = error;
    }
  }
  throw new Error(`timed out while waiting for ${what}`, { cause: lastError });
}

/**
 * Creates a deployment for the tests of the current `describe`.
 * @returns the deployment, and a replacement for `it` that adds the services' logs to a failure. Later steps then fail
 * immediately, because they depend on the earlier ones.
 */
export function useDeployment(): { fleet: SystemdDeployment; step: (name: string, test: () => Promise<void>) => void } {
  const fleet = new SystemdDeployment();
  let failedStep: string | undefined;
  beforeAll(() => fleet.start());
  afterAll(() => fleet.machines.close());
  const step = (name: string, test: () => Promise<void>): void =>
    it(name, async () => {
      if (failedStep !== undefined) throw new Error(`an earlier step failed: ${failedStep}`);
      failedStep = name;
      try {
        await test();
      } catch (error) {
        for (const machine of MACHINES) {
          const log = await fleet.machines.run(machine, "journalctl -u 'secagg-*' -n 20 -o cat").catch(String);
          process.stderr.write(`${machine}:\n${log}\n`);
        }
        throw error;
      }
      failedStep = undefined;
    });
  return { fleet, step };
}

/** Installs the package's tarball in the directory `package` of the machines' shared directory. */
export async function installPackage(shared: string): Promise<void> {
  checkPackagedPrograms();
  const script = join(workspace, 'tools/build/packages/src/pack-programs.mjs');
  const tarball = join(shared, await exec(process.execPath, [script, shared]));
  const options = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];
  await exec('npm', ['install', '--global', '--prefix', join(shared, 'package'), ...options, tarball]);
}

class SystemdDeployment {
  readonly machines = new Machines(MACHINES, { [HOST]: 'server' });

  /** Installs the package's tarball in /mnt/package, issues the certificates, and boots every machine. */
  async start(): Promise<void> {
    const { shared } = this.machines;
    mkdirSync(shared, { recursive: true });
    await installPackage(shared);
    await this.issueCertificates();
    for (const name of MACHINES) await this.boot(name);
  }

  /** Boots a new machine, with the certificates that the guide requires in root's home directory. */
  async boot(name: string): Promise<void> {
    await this.machines.create(name);
    await this.machines.run(name, `cp /mnt/tls/ca.pem ${name === 'server' ? `/mnt/tls/${HOST}.*` : ''} .`);
  }

  /** Runs a block of the manual. Its comments name the machines, and `machine` is the default and the node. */
  async follow(machine: string, block: string): Promise<string> {
    const outputs: string[] = [];
    for (const part of block.split(/^(?=# On the )/m)) {
      const named = /^# On the (server|maintainer)/.exec(part)?.[1];
      const script = part
        .replace(NPM_INSTALL, 'rm -rf /opt/secagg && cp -a /mnt/package /opt/secagg')
        .replaceAll('secagg.example', HOST)
        .replace(/--nodes \S+/, `--nodes ${MEMBERS.join()} ${SHORT_PERIOD}`)
        .replace(/\b(berlin|router-0)\b(?!,)/g, machine);
      outputs.push(await this.machines.run(named ?? machine, script));
    }
    return outputs.join('\n');
  }

  /** Follows every block of a section. */
  followSection(machine: string, page: string, heading: string): Promise<string> {
    return this.follow(machine, readBlocks(page, heading).join('\n'));
  }

  /** Runs a script in the maintainer's directory, as every release allows, or in root's until that exists. */
  operate(script: string): Promise<string> {
    return this.machines.run('maintainer', `[ ! -d ${MAINTAINER_HOME} ] || cd ${MAINTAINER_HOME}\n${script}`);
  }

  /** Copies a file or directory from one machine to root's home directory on another. */
  copy(from: string, path: string, to: string): void {
    const { machines } = this;
    cpSync(machines.resolve(from, path), machines.resolve(to, `/root/${path.split('/').at(-1)}`), { recursive: true });
  }

  /** Returns the latest result or that of a round. The command fails unless it has verified the round. */
  async readResult(round?: number): Promise<PublishedSignal> {
    const option = round === undefined ? '' : `--round ${round}`;
    return JSON.parse(await this.operate(`/opt/secagg/bin/secagg round result --json ${option}`)) as PublishedSignal;
  }

  /** Reports traffic until every member is in a round that starts from now on, and checks that round's result. */
  async expectNewRound(): Promise<PublishedSignal> {
    const before = await waitFor('the coordinator', () => this.readLatestRound());
    let reportedAfter: number | undefined;
    const result = await waitFor('a round of every member', async () => {
      const latest = await this.readLatestRound();
      if (latest !== reportedAfter) await this.reportTraffic();
      reportedAfter = latest;
      if (latest === before) return false;
      const found = await this.readResult();
      const isComplete = found.participants?.length === MEMBERS.length && 'gpt-4o:general' in found.details;
      return found.signal.aggregation_round > before && isComplete && found;
    });
    expect(result.participants).toEqual(MEMBERS);
    // The standard error is at most 0.012.
    for (const [model, rate] of Object.entries(SUCCESS_RATES))
      expect(Math.abs(findEntry(result, `${model}:general`)!.success_rate - rate)).toBeLessThan(0.075);
    return result;
  }

  /** Checks that the fleet still serves an earlier result, that the metrics respond, and that the status is well. */
  async expectHealthy(earlier: PublishedSignal): Promise<void> {
    expect(await this.readResult(earlier.signal.aggregation_round)).toEqual(earlier);
    const scrape = (name: string, port: number) => this.machines.run(name, toScrape(port));
    expect(await scrape('server', 9400)).toMatch(/^secure_agg_participants\{.*\} \d$/m);
    for (const member of MEMBERS) expect(await scrape(member, 9500)).toMatch(/^secure_agg_privacy_budget/m);
    await this.waitUntilWell();
  }

  /** Returns the digests of a machine's keys, tokens and settings. */
  hashOwnFiles(machine: string): Promise<string> {
    const names = "-name '*.key' -o -name '*.env' -o -name coordinator.json -o -name router-node.json";
    return this.machines.run(machine, `find /etc/secagg /var/lib/secagg-* ${names} | sort | xargs sha256sum`);
  }

  /** Returns the status with which a monitor port answers a token. */
  scrapeWithToken(machine: string, port: number, file: string): Promise<string> {
    const headers = `-H "Authorization: Bearer $(cat ${file})"`;
    return this.machines.run(machine, `curl -s -o /dev/null -w '%{http_code}' ${headers} 127.0.0.1:${port}/metrics`);
  }

  async waitUntilWell(): Promise<void> {
    await waitFor('the status to be well', async () => {
      const status = await this.operate('/opt/secagg/bin/secagg status');
      if (!status.startsWith('fleet acme: well')) throw new Error(status);
    });
  }

  /** Returns 0 before the first round. */
  private async readLatestRound(): Promise<number> {
    const output = await this.operate('/opt/secagg/bin/secagg round status --json 2>&1 || true');
    const { round, code } = JSON.parse(output) as { round?: number; code?: string };
    if (round === undefined && code !== 'no_round') throw new Error(output);
    return round ?? 0;
  }

  private async reportTraffic(): Promise<void> {
    // A node that an earlier release has set up has no token.
    const token = 'ROUTER_NODE_TOKEN=$(cat /var/lib/secagg-join/token.key 2>/dev/null || true)';
    const command = `${token} node /opt/secagg/lib/node_modules/secagg/examples/traffic.mjs --local --models ${MODELS} 8500`;
    await Promise.all(MEMBERS.map((member) => this.machines.run(member, command)));
  }

  private async issueCertificates(): Promise<void> {
    const directory = join(this.machines.shared, 'tls');
    mkdirSync(directory);
    const request = 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2';
    await exec('sh', [
      '-ec',
      `cd "${directory}"
      ${request} -subj /CN=authority -keyout ca.key -out ca.pem
      for name in ${HOST} renewed; do
        ${request} -subj /CN=${HOST} -keyout $name.key -out $name.pem -CA ca.pem -CAkey ca.key \\
          -addext subjectAltName=DNS:${HOST} -addext basicConstraints=CA:FALSE
      done`,
    ]);
  }
}
