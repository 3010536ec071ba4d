/** The options of `secagg service install`, and the roles that accept each of them. */
import { type OptionsOf } from '@secagg/host/typed-command';
import { type Command as Commander } from 'commander';
import { type JoinOptions } from '../joining/join';
import { addJoinOptions } from '../joining/join-options';
import { type Command, UsageError } from '../base/output';
import { toFlag } from '../base/parse';
import { type RoleName } from '../system/layout';
import { inputFile } from '../base/parameter-roles';

export const dryRunOption = ['--dry-run', 'list the files and commands, and change nothing'] as const;

export const addInstallOptions = <Result, Arguments extends unknown[], Options>(
  command: Command<Result, Arguments, Options>,
) =>
  addJoinOptions(
    command
      .option(
        '--ca <file>',
        'certificate of a private certificate authority, for the services and every secagg command',
        inputFile,
      )
      .option('--no-start', 'prepare the machine, even without a fleet, but neither start nor enable the service')
      .option(...dryRunOption)
      .option('--host <name>', "install the nginx site for this name, or renew the site's certificate")
      .option(
        '--cert <file>',
        "the site's TLS certificate, followed by its chain; certbot's live/NAME/fullchain.pem is linked, and other files are copied",
        inputFile,
      )
      .option('--key <file>', "the certificate's private key", inputFile),
  );

type OptionValues = OptionsOf<typeof addInstallOptions>;
type OptionName = keyof OptionValues;
/** The options of a request. `--dry-run` decides only whether the installer applies the plan. */
export type InstallOptions = Partial<Omit<OptionValues, 'dryRun'>>;

interface Scope {
  /** `any` includes an upgrade, which has no role. */
  readonly roles: readonly RoleName[] | 'any';
  /** The options' heading in the help. */
  readonly heading?: string;
}

const COMMON: Scope = { roles: 'any' };
const COORDINATOR: Scope = { roles: ['coordinator'], heading: 'For the coordinator:' };
/** The installer passes these options on to `join`. */
const JOIN: Scope = { roles: ['node'], heading: 'For a node, as in secagg join:' };

/** The type check fails if an option is missing here, including a new option of `join`. */
const SCOPES: Readonly<Record<OptionName, Scope>> = {
  ca: COMMON,
  start: COMMON,
  dryRun: COMMON,
  host: COORDINATOR,
  cert: COORDINATOR,
  key: COORDINATOR,
  port: JOIN,
  unit: JOIN,
  assumeSpentRho: JOIN,
  signalMeasures: JOIN,
  signalClusterHash: JOIN,
  signalPeriodsDisjoint: JOIN,
  severalSenders: JOIN,
  signalRateDecimals: JOIN,
  watch: JOIN,
  gateway: JOIN,
  judge: JOIN,
  traffic: JOIN,
  dailyRequests: JOIN,
  dailyComparisons: JOIN,
  maxComparisonUsd: JOIN,
  prices: JOIN,
};

/** Groups the options by role in the help. */
export function groupInstallOptions(command: Commander): Commander {
  for (const option of command.options) {
    const { heading } = SCOPES[option.attributeName() as OptionName];
    if (heading) option.helpGroup(heading);
  }
  return command;
}

const listGiven = (options: Partial<OptionValues>): OptionName[] =>
  (Object.keys(options) as OptionName[]).filter((name) => options[name] !== undefined);

/** @throws UsageError if the role does not accept one of the options */
export function checkRoles(options: InstallOptions, role: RoleName | undefined): void {
  for (const name of listGiven(options)) {
    const { roles } = SCOPES[name];
    if (roles !== 'any' && !(role && roles.includes(role)))
      throw new UsageError(`${toFlag(name)} applies only to the role ${roles.join(' or ')}`);
  }
}

export const pickJoinOptions = (options: Partial<OptionValues>): JoinOptions =>
  Object.fromEntries(
    listGiven(options)
      .filter((name) => SCOPES[name] === JOIN)
      .map((name) => [name, options[name]]),
  );
