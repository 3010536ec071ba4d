/** Simulates a provider outage behind a LiteLLM proxy with two workers, and compares `best` with a fixed model. */
import { setTimeout as pause } from 'node:timers/promises';
import { callLitellm, type Litellm } from '@secagg/testbed/litellm';
import { type ToolContext } from './demo';
import { GATEWAY_HEADERS, GATEWAY_MODELS, LitellmGateway } from './litellm-gateway';

const [PRIMARY] = GATEWAY_MODELS;
const TASK = 'support';
const CALLS_PER_PHASE = 100;
const CALL_INTERVAL_MS = 50;
/** Traffic has returned when this many consecutive calls for `best` go to the primary model. */
const RETURNED_CALLS = 20;
const RECOVERY_LIMIT_S = 180;

export interface Phase {
  readonly name: string;
  /** The number of calls for the fixed model, and also for `best`. */
  calls: number;
  fixedFailures: number;
  bestFailures: number;
  /** The number of calls for `best` that tried the primary model. */
  primaryAttempts: number;
}

export interface Incident {
  readonly phases: readonly Phase[];
  /** Seconds from the end of the outage until traffic returned, or undefined if it did not return. */
  readonly recoverySeconds: number | undefined;
}

export async function simulateIncident(gateway: LitellmGateway, proxy: Litellm): Promise<Incident> {
  await gateway.seedHistory(TASK, [0.99, 0.9, 0.85]);
  let sequence = 0;
  let streak = 0;
  // A new connection for each call spreads the calls over the workers.
  const headers = { ...GATEWAY_HEADERS, 'x-litellm-tags': `task:${TASK}`, connection: 'close' };
  const call = (model: string) => {
    const messages = [{ role: 'user', content: `Question ${(sequence += 1)}` }];
    return callLitellm(proxy, '/v1/chat/completions', { model, messages }, headers);
  };
  async function runPhase(name: string, isOver: (calls: number) => boolean): Promise<Phase> {
    const phase = { name, calls: 0, fixedFailures: 0, bestFailures: 0, primaryAttempts: 0 };
    for (; !isOver(phase.calls); phase.calls++) {
      if ((await call(PRIMARY)).status !== 200) phase.fixedFailures++;
      gateway.provider.calls.length = 0;
      const best = await call('best');
      if (best.status !== 200) phase.bestFailures++;
      if (gateway.provider.calls.some(({ model }) => model === PRIMARY)) phase.primaryAttempts++;
      streak = best.model === PRIMARY ? streak + 1 : 0;
      await pause(CALL_INTERVAL_MS);
    }
    return phase;
  }

  const before = await runPhase('before', (calls) => calls === CALLS_PER_PHASE / 5);
  gateway.behaviours = { [PRIMARY]: 503 };
  const outage = await runPhase('outage', (calls) => calls === CALLS_PER_PHASE);
  gateway.behaviours = {};
  const recoveredAt = performance.now();
  const elapsed = () => (performance.now() - recoveredAt) / 1000;
  const after = await runPhase('after', () => streak >= RETURNED_CALLS || elapsed() > RECOVERY_LIMIT_S);
  return { phases: [before, outage, after], recoverySeconds: streak >= RETURNED_CALLS ? elapsed() : undefined };
}

export function formatIncident({ phases, recoverySeconds }: Incident): string[] {
  const header = ['phase ', 'calls', `failed (${PRIMARY})`, 'failed (best)', `best tried ${PRIMARY}`];
  const rows = phases.map(({ name, calls, fixedFailures, bestFailures, primaryAttempts }) =>
    [name, calls, fixedFailures, bestFailures, primaryAttempts].map((value, i) =>
      i === 0 ? String(value).padEnd(header[i].length) : String(value).padStart(header[i].length),
    ),
  );
  const recovery =
    recoverySeconds === undefined
      ? `Traffic did not return to ${PRIMARY} within ${RECOVERY_LIMIT_S} s.`
      : `Traffic was back on ${PRIMARY} ${Math.ceil(recoverySeconds)} s after the outage ended.`;
  return [...[header, ...rows].map((cells) => cells.join('   ')), recovery];
}

/** Returns the exit status: 0 if no call for `best` failed and traffic returned. */
export async function runIncident(callback: string, { scripts, print }: ToolContext): Promise<number> {
  const gateway = new LitellmGateway(scripts);
  try {
    print('Starting a node and a LiteLLM proxy with two workers.');
    await gateway.start();
    const proxy = await gateway.startProxy({ callback, workers: 2 });
    print(`During the outage, the model ${PRIMARY} responds to every call with status 503.`);
    const incident = await simulateIncident(gateway, proxy);
    for (const line of formatIncident(incident)) print(line);
    const isSafe = incident.phases.every(({ bestFailures }) => bestFailures === 0);
    return isSafe && incident.recoverySeconds !== undefined ? 0 : 1;
  } finally {
    await gateway.stop();
  }
}
