import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal/accountant/default-delta';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { getVectorShape } from '@secagg/schema/internal/layout/vector';
import { roundConfigMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { command, group } from './command';
import { findOperatorDirectory } from '../fleet-directory/fleet-lookup';
import { CommandError } from '../base/output';
import { delta, positive, positiveCount } from '../base/parse';
import { tokenFile } from '../requests/clients';
import { signRequest } from '../authority/signing/operator';
import { followRound, startWhenReady } from '../rounds/follow-round';
import { type ResultSource } from '../rounds/verified-results';
import { fetchLatestRound, resolveRound, waitForRound } from '../rounds/waiting';
import { checkResultFormat, showEarlierResult, showResult } from '../rounds/show-result';
import { ROUND_FORMS } from '../terminal/forms/rounds';
import {
  clusterOption,
  FLEET_OR_NODE,
  fleetDir,
  operatorOption,
  urlArgument,
  WITH_OR_WITHOUT_KEY,
} from '../fleet-directory/fleet-options';
import { inputFile } from '../base/parameter-roles';
import { OPERATOR, READER } from '../target/scope';

const numberOption = ['--round <n>', 'round number (default: the latest)', positiveCount] as const;

export const roundCommand = () =>
  group(
    'round',
    "start and inspect a cluster's rounds",
    command(
      'start',
      "announce a round now; omitted options come from the coordinator's configuration",
      ROUND_FORMS['round start'],
      OPERATOR,
    )
      .argument(...urlArgument)
      .option(...clusterOption)
      .option(...operatorOption)
      .option('--duration-ms <n>', 'time from the announcement until the round closes', positiveCount)
      .option('--send-delay-ms <n>', 'time from the announcement until routers send their contributions', positiveCount)
      .option('--min-participants <n>', 'minimum number of routers in the round', positiveCount)
      .option('--max-participants <n>', 'close the round once it has this many contributions', positiveCount)
      .option('--epsilon <e>', 'target privacy cost of the round', positive)
      .option('--delta <d>', 'delta for --epsilon', delta, DEFAULT_DELTA)
      .option('--force', 'start even if another round in the cluster is still accepting contributions')
      .option('--wait', 'wait for the round to finish, and print its verified result as `round result` does')
      .addOption(fleetDir(WITH_OR_WITHOUT_KEY))
      .action(async (url, options, output, target) => {
        const { cluster = target.onlyCluster(), operator, force, epsilon, wait } = options;
        const warn = (text: string): void => output.err(text);
        // Read the key first, so that no budget is spent on a result that the command cannot verify.
        const findKey = wait && target.createKeyFinder(undefined, warn);
        const { isReadable } = output;
        const report = isReadable ? warn : () => undefined;
        const overrides = {
          duration_ms: options.durationMs,
          send_delay_ms: options.sendDelayMs,
          min_participants_per_group: options.minParticipants,
          max_participants: options.maxParticipants,
          rho_units: epsilon === undefined ? undefined : rhoToBudgetUnits(epsilonToRho(epsilon, options.delta)),
        };
        const start = { action: 'start-round' as const, cluster, overrides, ...(force ? { force } : {}) };
        const announce = () =>
          target.withCoordinator(url, { operator }, async (client) =>
            client.startRound(cluster, await signRequest(findOperatorDirectory(operator, target.fleet), start)),
          );
        const opened = await (wait ? startWhenReady(announce, report) : announce());
        const config = roundConfigMessage.decode(opened.announcement.body);
        const { round, deadline_ms, epoch, layout } = config;
        if (findKey)
          return target.withCoordinator(url, { operator }, async (client) => {
            await followRound(client, config, { report, warn });
            return showResult({ client, cluster, findKey, warn }, round, { isReadable });
          });
        return {
          cluster,
          round,
          deadline: new Date(deadline_ms).toISOString(),
          epoch,
          keys: layout.keys.length,
          vector: layout.vector && getVectorShape(layout.vector),
        };
      }),
    command('status', 'show the status of a round', ROUND_FORMS['round status'], READER)
      .argument(...urlArgument)
      .option(...clusterOption)
      .option(...numberOption)
      .option('--wait-s <n>', 'wait up to this many seconds for the round to start and finish', positiveCount)
      .addOption(tokenFile())
      .addOption(fleetDir(FLEET_OR_NODE))
      .action((url, { cluster: given, round, waitS, ...credentials }, output, target) => {
        const cluster = given ?? target.onlyCluster();
        return target.withCoordinator(url, credentials, async (client) => {
          const found =
            waitS === undefined
              ? await client.roundStatus(cluster, await resolveRound(client, cluster, round))
              : await waitForRound(client, cluster, round, waitS, (text) => output.err(text));
          if (!found) throw new CommandError('the coordinator returned no status');
          const { phase, contributions, decision } = found;
          const body = decision && voteBodyMessage.decode(decision.body);
          const reason = body?.kind === 'abort' ? body.reason : undefined;
          const next = round === undefined ? (await client.latestRound(cluster))?.next : undefined;
          const planned = next && { at: new Date(next.at_ms).toISOString(), put_off: next.put_off };
          const details = await client.roundDetails(cluster, found.round);
          return { cluster, round: found.round, phase, contributions, reason, next: planned, details };
        });
      }),
    command(
      'result',
      'print the aggregated signal, recomputed from the published transcript',
      ROUND_FORMS['round result'],
      READER,
    )
      .argument(...urlArgument)
      .option(...clusterOption)
      .option('--authority <file>', "trusted authority key (default: the fleet's authority.pub)", inputFile)
      .option(...numberOption)
      .option('--wait-s <n>', 'wait up to this many seconds for the round to start and finish', positiveCount)
      .option('--table', 'print a table even in a pipe, without the values that are mostly noise')
      .option('--csv', 'print one row for each round and model–task pair, for a spreadsheet')
      .option('--rounds <n>', 'pool this many published rounds, up to --round; --csv lists them instead', positiveCount)
      .option('--week', 'pool the last week of rounds, up to --round, as the pages do; --csv exports the pooled values')
      .addOption(tokenFile())
      .addOption(fleetDir(FLEET_OR_NODE))
      .action((url, options, output, target) => {
        const { cluster = target.onlyCluster(), authority, round, waitS, tokenFile: file, ...format } = options;
        checkResultFormat(format);
        return target.withCoordinator(url, { tokenFile: file }, async (client) => {
          const findKey = target.createKeyFinder(authority, (text) => output.err(text));
          const source: ResultSource = { client, cluster, findKey, warn: (text) => output.err(text) };
          const shown = { ...format, isReadable: output.isReadable };
          const awaited =
            waitS === undefined ? undefined : await waitForRound(client, cluster, round, waitS, source.warn);
          const selected = round ?? awaited?.round;
          if (selected !== undefined) return showResult(source, selected, shown);
          const latest = await fetchLatestRound(client, cluster);
          // With --rounds or --week, a round without a result is skipped anyway.
          if (isFinalPhase(latest.phase) || format.rounds || format.week)
            return showResult(source, latest.round, shown);
          return showEarlierResult(source, latest.round, shown);
        });
      }),
  );
