/**
 * The `privacy` commands, which calculate costs and noise (docs/design/protocol.md, "Privacy cost and ledger"), and accept
 * weaker terms. A calculation rejects inputs without a meaningful result with an error code.
 */
import { DpNoiseError, epsilonToRho, rhoToEpsilon } from '@secagg/dp-noise';
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal/accountant/default-delta';
import { privacyOfSum } from '@secagg/dp-noise/internal/accountant/sum-of-gaussians';
import { parseRoutersPerPair } from '@secagg/protocol/internal/policy/terms/pair-minimum';
import { command, group } from './command';
import { type CommandOutput, ErrorReport } from '../base/output';
import { count, delta, number, oneOf, positive, positiveCount, rejectValue, wordList } from '../base/parse';
import { FLEET_OR_NODE, fleetDir } from '../fleet-directory/fleet-options';
import { nodeArgument, tokenFile } from '../requests/clients';
import { createLocalOwner } from '../requests/node-owner';
import { NODE_READER } from '../target/scope';
import { planPrivacy } from '../privacy/plan';
import { PRIVACY_FORMS } from '../terminal/forms/privacy';

const deltaOption = ['--delta <d>', 'delta, the probability that the epsilon bound fails', number] as const;

export const privacyCommand = () =>
  group(
    'privacy',
    'calculate privacy costs, plan budgets and accept weaker terms',
    command(
      'rho-to-epsilon',
      'convert a zCDP cost (rho) to epsilon at a given delta',
      PRIVACY_FORMS['privacy rho-to-epsilon'],
    )
      .requiredOption('--rho <r>', 'zCDP cost', number)
      .requiredOption(...deltaOption)
      .action(({ rho, delta }, output) =>
        runCalculation(output, () => ({ epsilon: rhoToEpsilon(rho, delta), rho, tau: 0, delta })),
      ),
    command(
      'epsilon-to-rho',
      'convert epsilon at a given delta to the largest zCDP cost (rho) it allows, for use in settings',
      PRIVACY_FORMS['privacy epsilon-to-rho'],
    )
      .requiredOption('--epsilon <e>', 'privacy cost', number)
      .requiredOption(...deltaOption)
      .action(({ epsilon, delta }, output) =>
        runCalculation(output, () => ({ epsilon, rho: epsilonToRho(epsilon, delta), tau: 0, delta })),
      ),
    command(
      'sum',
      'calculate the privacy cost of a sum in which every contribution has discrete Gaussian noise',
      PRIVACY_FORMS['privacy sum'],
    )
      .requiredOption('--contributors <n>', 'honest contributions in the sum', positiveCount)
      .requiredOption('--scale <s>', "standard deviation of each contribution's noise, in integer units", positive)
      .requiredOption('--sensitivity <d2>', 'largest L2 norm of one privacy unit, in integer units', positive)
      .requiredOption('--dimension <d>', 'length of the vector', positiveCount)
      .requiredOption(...deltaOption)
      .action((options, output) =>
        runCalculation(output, () => {
          const { rho, tau } = privacyOfSum(options);
          return { epsilon: rhoToEpsilon(rho, options.delta), rho, tau, delta: options.delta };
        }),
      ),
    planOptions().action((options, output) => runCalculation(output, () => planPrivacy(options))),
    acceptCommand(),
  );

const acceptCommand = () =>
  command(
    'accept',
    'accept the weaker terms of a policy, so that your running node joins rounds again; needs its identity key; read the terms with `secagg status` first',
    PRIVACY_FORMS['privacy accept'],
    NODE_READER,
  )
    .argument('<version>', "the policy's version, as the node's status names it", positiveCount)
    .argument(...nodeArgument)
    .addOption(tokenFile())
    .addOption(fleetDir(FLEET_OR_NODE))
    .action((version, url, options, _output, target) =>
      target.withRouterNode(url, options.tokenFile, (node) =>
        node.acceptPolicy(version, { owner: createLocalOwner(target.findSigningNode(url)) }),
      ),
    );

/** In a pipe, prints the result or the error as one JSON object. The exit status distinguishes the two. */
function runCalculation<Result>({ isReadable }: CommandOutput, calculate: () => Result): Result | ErrorReport {
  try {
    return calculate();
  } catch (error) {
    if (isReadable || !(error instanceof DpNoiseError)) throw error;
    const { code, message, details } = error;
    return new ErrorReport({ code, message, details }, error);
  }
}

const planOptions = () =>
  command(
    'plan',
    "estimate a round's noise and standard errors from its epsilon or from a budget, and check that a " +
      'schedule fits the budget; assumes the privacy unit `request`',
    PRIVACY_FORMS['privacy plan'],
  )
    .option('--epsilon <e>', 'maximum privacy cost of one round', positive)
    .option(
      '--budget-epsilon <e>',
      'maximum total cost of all rounds in a window; divided among the rounds, or checked against ' +
        '--epsilon if given',
      positive,
    )
    .option('--rounds-per-day <n>', 'number of rounds per day; requires --budget-epsilon', positive)
    .option('--budget-days <n>', 'length of the sliding window in days', positiveCount, 30)
    .option('--rounds <n>', 'total number of rounds for a lifetime budget, instead of --rounds-per-day', positiveCount)
    .option(
      '--budget-protects <what>',
      'window: the budget limits all rounds in the window; event: only the rounds that contain a given request',
      oneOf('window', 'event'),
      'window' as const,
    )
    .option('--delta <d>', 'delta at which epsilon is measured', delta, DEFAULT_DELTA)
    .option(
      '--owners <one|several>',
      'how many organisations own the routers, which selects the terms of `fleet init` (default: several)',
      oneOf('one', 'several'),
    )
    .option('--routers <n>', 'expected number of contributions per round (default: 6)', positiveCount)
    .option(
      '--min-participants <n>',
      'minimum number of routers in a round (default: three quarters of the routers, and 5 of 6)',
      positiveCount,
    )
    .option(
      '--assumed-colluders <n>',
      'routers assumed to collude or to add no noise, in addition to up to t-1 committee members (default: 1, or 0 with at most four routers)',
      count,
    )
    .option('--threshold <t>', 'committee threshold (default: 2, or 3 with at least 20 routers)', positiveCount)
    .option('--separate-committee', 'assume that no committee candidate is a router in the cluster')
    .option('--keys <n>', 'number of model–task pairs in the catalogue', positiveCount, 100)
    .option(
      '--requests <n>',
      'requests that routers count per model–task pair in a round, after their limits; used for the standard errors of means',
      positiveCount,
      1000,
    )
    .option(
      '--requests-per-requester <c>',
      'maximum number of requests per requester that a node includes in a round; without a schedule, the window has one round a day',
      positiveCount,
      1,
    )
    .option('--latency-bound <s>', 'with --input signals, clip latencies to this many seconds', positive, 60)
    .option(
      '--input <kind>',
      'what routers report: requests or signals (default: requests)',
      oneOf('requests', 'signals'),
    )
    .option(
      '--measures <names>',
      'the measures to publish (default: success,latency,quality,cost, and speed with the input requests)',
      wordList,
    )
    .option(
      '--min-routers-per-pair <n>',
      'decrypt a pair only if this many routers used it (default: as in `fleet init`)',
      parseRoutersPerPair({ rejectValue }),
    )
    .option(
      '--quotas <state>',
      'whether the fleet has quotas, with which epsilon holds at any traffic: on or off (default: on)',
      oneOf('on', 'off'),
    )
    .option(
      '--carry <state>',
      'whether the fleet carries totals, which adds noise: on or off (default: as in `fleet init`)',
      oneOf('on', 'off'),
    )
    .option(
      '--scores <n>',
      'scored requests per model–task pair in a round (default: all requests); several owners have a limit per router',
      positiveCount,
    );
