/** Runs `--malicious`: the same attack on two fleets with the same traffic, without and with verified inputs. */
import { MAX_PROVEN_PAIRS } from '@secagg/crypto/internal/verified-inputs/pair-ranges';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { hex } from '@secagg/protocol/internal/core/wire/documents';
import { createProgressPrinter, writeJson } from '@secagg/sandbox/report';
import { type RewardObservation } from '@secagg/schema';
import { findProblems } from '../compare';
import { loadRows, startFleet, type ToolContext } from '../demo';
import { DemoFleet } from '../demo-fleet';
import { type DemoOptions } from '../options';
import { type DemoPlan, makePlan } from '../plan';
import { type Demo, postObservations, runRound, startRound, waitUntilSettled } from '../run-round';
import { Backlog, ServedSignal, splitRows } from '../truth';
import { type Attack, spawnMaliciousRouter, WITHIN_ALLOWANCE } from './malicious-router';
import { formatAttack, type AttackOutcome } from './report';
import { chooseTargets, type Target } from './targets';

interface Scenario extends ToolContext {
  readonly options: DemoOptions;
  readonly rows: readonly RewardObservation[];
  readonly targets: readonly Target[];
  /** The demo's own script, which also runs the malicious routers. */
  readonly script: string;
  readonly logProgress: Demo['logProgress'];
}

/** Returns the exit status, which is 0 only if the proofs stopped the attack and both rounds were verified. */
export async function runAttackDemo(options: DemoOptions, context: ToolContext, script: string): Promise<number> {
  const { print } = context;
  const rows = await loadRows(options, context);
  const provenPlan = makePlan(rows, options);
  if (!provenPlan.layout.pairs.proofs)
    throw new Error(
      `--malicious needs proofs, which support up to ${MAX_PROVEN_PAIRS} combinations of a model and a task; ` +
        'use an input with fewer models or tasks',
    );
  const targets = chooseTargets(rows);
  const scenario = { ...context, options, rows, targets, script, logProgress: createProgressPrinter(print) };
  const unprotected = await runAttackedRound(scenario, makePlan(rows, options, { proofs: false }));
  const verified = await runAttackedRound(scenario, provenPlan);
  for (const line of ['', ...formatAttack(targets, unprotected, verified)]) print(line);
  writeJson(options.out, { targets, without_proofs: unprotected, with_proofs: verified });
  const problems = [...unprotected.problems, ...verified.problems];
  for (const problem of problems.slice(0, 20)) print(`PROBLEM: ${problem}`);
  return problems.length === 0 ? 0 : 1;
}

/** Runs one attacked round in a new fleet. The fleet's directory is retained if anything fails. */
async function runAttackedRound(scenario: Scenario, plan: DemoPlan): Promise<AttackOutcome> {
  const { options, scripts, logProgress } = scenario;
  logProgress(
    plan.layout.pairs.proofs
      ? 'fleet 2 of 2: the policy requires proofs'
      : 'fleet 1 of 2: the policy does not require proofs',
  );
  const fleet = new DemoFleet(options, plan, scripts);
  let outcome: AttackOutcome | undefined;
  try {
    outcome = await attackFleet(scenario, fleet);
    return outcome;
  } finally {
    await fleet.stop();
    if (outcome?.problems.length === 0) fleet.removeFiles();
    else logProgress(`logs are kept in ${fleet.folder}`);
  }
}

async function attackFleet({ rows, targets, script, logProgress }: Scenario, fleet: DemoFleet): Promise<AttackOutcome> {
  const { attackers, plan } = fleet;
  const demo = { fleet, backlog: new Backlog(plan.layout.input), served: new ServedSignal(), logProgress };
  await startFleet(demo, [], {});
  await postObservations(demo, splitRows(rows, fleet.routers, 1)[0], 1);
  await waitUntilSettled(demo);

  // Together, the attackers erase half of each target's successes.
  const erasedSuccesses = Object.fromEntries(
    targets.map(({ key, successes }) => [key, Math.max(1, Math.round(successes / 2 / attackers.length))]),
  );
  const attack = async (round: number): Promise<void> => {
    // The coordinator detects the first kind of forgery. Only the committee can detect the second kind.
    const responses = await sendAll(fleet, script, round, (index) => ({
      erasedSuccesses,
      forgery: index % 2 === 0 ? 'invalid-proof' : 'false-share',
    }));
    if (responses.includes(WITHIN_ALLOWANCE))
      throw new Error(
        "this attack is smaller than a router's allowance for noise, so a proof would not stop it; " +
          'use more rows, a higher --epsilon or fewer malicious routers',
      );
    responses.forEach((response, i) =>
      logProgress(`${attackers[i]} sent a false vector: ${describeResponse(response)}`),
    );
  };
  const report = await runRound(demo, { afterAnnouncement: [], beforeAnswer: [] }, (open) => attack(open.round));
  const { round, outcome, result, comparison, participants } = report;
  logProgress(`round ${round} ${outcome}`);
  if (!result || !comparison) throw new Error(`round ${round} has no result: ${report.problems.join('; ')}`);

  const included = attackers.filter((id) => participants.includes(id));
  const named = await listNamedRouters(fleet);
  const summary = { signal: result.signal, attackers, included, named };
  if (!plan.layout.pairs.proofs) {
    // The result is expected to differ from the true values.
    const distortions = findProblems(comparison, true);
    return { ...summary, quarantined: [], problems: report.problems.filter((text) => !distortions.includes(text)) };
  }
  const next = await startRound(fleet);
  const responses = await sendAll(fleet, script, next.round, () => ({ erasedSuccesses: {} }));
  responses.forEach((response, i) =>
    logProgress(`${attackers[i]} sent a valid vector to the next round: ${describeResponse(response)}`),
  );
  const quarantined = attackers.filter((_, i) => responses[i] === 'quarantined');
  const problems = [
    ...report.problems,
    ...included.map((id) => `the invalid contribution of ${id} was included`),
    ...attackers.filter((id) => !named.includes(id)).map((id) => `no evidence names ${id}`),
    ...attackers.filter((id) => !quarantined.includes(id)).map((id) => `${id} is not quarantined`),
    ...fleet.routers.filter((id) => named.includes(id)).map((id) => `evidence names the honest router ${id}`),
  ];
  return { ...summary, quarantined, problems };
}

const describeResponse = (response: string): string =>
  response === 'accepted' ? 'the coordinator accepted it' : `the coordinator rejected it (${response})`;

/** Makes every malicious router contribute to a round, and returns the coordinator's responses. */
async function sendAll(
  fleet: DemoFleet,
  script: string,
  round: number,
  choose: (index: number) => Pick<Attack, 'erasedSuccesses' | 'forgery'>,
): Promise<string[]> {
  const coordinatorUrl = await fleet.coordinator.url;
  const common = { coordinatorUrl, authority: hex(fleet.authority.publicKey), cluster: fleet.cluster, round };
  return Promise.all(
    fleet.attackers.map((router, index) =>
      spawnMaliciousRouter(script, { ...common, router, keyFile: fleet.keyFile(router), ...choose(index) }),
    ),
  );
}

/** Downloads the coordinator's evidence, verifies it with the authority's key, and returns the accused parties. */
async function listNamedRouters({ api, authority }: DemoFleet): Promise<string[]> {
  const items = await Promise.all((await api.evidenceList()).map(({ id }) => api.evidence(id)));
  return items.map((evidence) => verifyEvidence(authority.publicKey, evidence).party).sort();
}
