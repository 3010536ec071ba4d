/** The options that `join` and `service install node` share. */
import { addSharingOptions } from '../features/sharing/opt-in';
import { type Command } from '../base/output';
import { collect, listenPort, nameList, oneOf } from '../base/parse';
import { assumeSpentOption } from './lost-ledger';
import {
  clusterHashOption,
  disjointPeriodsOption,
  rateDecimalsOption,
  severalSendersOption,
  signalMeasuresOption,
} from './signal-declarations';

export const addJoinOptions = <Result, Arguments extends unknown[], Options, Target>(
  command: Command<Result, Arguments, Options, Target>,
) =>
  addSharingOptions(
    command
      .option(
        '--port <n>',
        'loopback port for the node to listen on (default: the configured port, or 8500)',
        listenPort,
      )
      .option(
        '--unit <unit>',
        "pass 'example' to accept a fleet whose privacy relies on your trainer's clipping, or 'request' to accept a " +
          'converted cluster, which counts all your requests and protects each on its own',
        oneOf('example', 'request'),
      )
      .option(...assumeSpentOption)
      .option(...signalMeasuresOption)
      .option(...clusterHashOption)
      .option(...disjointPeriodsOption)
      .option(...severalSendersOption)
      .option(...rateDecimalsOption)
      .option(
        '--watch <models>',
        'compare these watched models for the fleet, at your cost and with the options below',
        collect(nameList),
      ),
  );
