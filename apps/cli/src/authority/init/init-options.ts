/** The options that `fleet init` and `fleet up` share. */
import { type OptionsOf } from '@secagg/host/typed-command';
import { type Command } from '../../base/output';
import { parseNodeNames } from './node-defaults';
import { collect, nameList, groupedCount, serviceUrl } from '../../base/parse';
import { fleetJudgeOption } from '../policy/fleet-watch';
import { parseDecay } from '../policy/decay-option';
import { addPolicyOptions, addTermOptions, listByFlag, ownersOption } from '../policy/policy-options';
import { addVectorOptions } from '../policy/vector-options';
import { fleetDir } from '../../fleet-directory/fleet-options';
import { allowHttpOption } from '../../fleet-directory/coordinator-url';
import { withRole } from '../../base/parameter-roles';

type Base<Result, Target> = Command<Result, [], { readonly json?: true }, Target>;

export const addInitOptions = <Result, Target>(base: Base<Result, Target>) =>
  addTermOptions(addFleetOptions(base), () => ({ label: 'default:' }));

const addFleetOptions = <Result, Target>(base: Base<Result, Target>) =>
  addPolicyOptions(
    addVectorOptions(
      base
        .argument('<name>', 'a-z 0-9 . _ -')
        .option(...ownersOption)
        .option(
          '--nodes <names>',
          'nodes to preapprove and invite; also sizes the committee and the minimum of a round (default: the terms for six routers)',
          parseNodeNames,
        )
        .option(
          '--dev',
          "omit periods, so that rounds can start at any time; a round can then publish one router's totals",
        )
        .option(
          '--coordinator <url>',
          'also create an operator and a configured coordinator for this URL, so that you can invite routers',
          withRole('value', serviceUrl),
        )
        .option(...allowHttpOption)
        .option('--models <names>', 'models to aggregate signals for (default: the watched ones)', collect(nameList))
        .option(
          '--watch <models>',
          'compare these models in daily rounds to detect regressions; recommended for LiteLLM fleets',
          collect(nameList),
        )
        .option(...fleetJudgeOption)
        .option('--routers <n>', 'expected number of gateways, used only to estimate the detectable loss', groupedCount)
        .option('--tasks <names>', 'tasks to aggregate for each model, in addition to general', collect(nameList))
        .option(
          '--decay <fraction>',
          'spend this fraction of the remaining budget per round, such as 2%, so that the noise adapts',
          parseDecay,
        )
        .addOption(fleetDir()),
    ),
    'id of the first cluster (default: default)',
  );
export type InitOptions = OptionsOf<typeof addInitOptions> & { readonly local?: true };

/** Returns the options that define the fleet, by flag. */
export const listGivenOptions = ({
  json: _json,
  allowHttp: _allowHttp,
  ...options
}: InitOptions): Record<string, string> => listByFlag(options);
