/** Adds the options of the declared terms to a command, and those that select a cluster or its defaults. */
import { type OptionsOf } from '@secagg/host/typed-command';
import { type Owners } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { OPTION_TERMS } from '@secagg/protocol/internal/policy/all-terms';
import { type TermOptions } from '@secagg/protocol/internal/policy/choices';
import { type Term } from '@secagg/protocol/internal/policy/term';
import { type Command as Commander, Option } from 'commander';
import { type Command } from '../../base/output';
import * as parsers from '../../base/parse';

/**
 * Services never see this option, only its results in the policy. A later release can therefore recommend other values
 * without changing a running fleet.
 */
export const ownersOption = [
  '--owners <one|several>',
  'how many organisations own the routers, which selects the limits and protections (initially several)',
  parsers.oneOf<Owners>('one', 'several'),
] as const;

export const deltaOption = [
  '--delta <d>',
  'delta for --epsilon and --budget-epsilon (default: 1e-6)',
  parsers.delta,
] as const;

/** How a command's help presents a term. */
interface Presentation {
  /** Introduces the default. The help omits the default if this is undefined. */
  readonly label?: string | undefined;
  readonly heading?: string;
}

/**
 * Adds the option of each term, unless the command already has it with a text of its own.
 * @param present returns undefined for a term that the command does not accept
 */
export function addTermOptions<Result, Arguments extends unknown[], Options, Target>(
  command: Command<Result, Arguments, Options, Target>,
  present: (term: Term<unknown>) => Presentation | undefined,
): Command<Result, Arguments, Options & Omit<TermOptions, keyof Options>, Target> {
  const declared = (command as unknown as Commander).options.map((option) => option.attributeName());
  for (const [name, term] of OPTION_TERMS) {
    const presentation = present(term);
    if (!presentation || declared.includes(name)) continue;
    const { heading } = presentation;
    const label = term.default?.isRenewed ? 'default:' : presentation.label;
    const { flags, help, parse } = term.option;
    const option = new Option(flags, label && term.default ? `${help} (${label} ${term.default.text})` : help);
    if (parse) option.argParser(parse(parsers));
    command.addOption(heading ? option.helpGroup(heading) : option);
  }
  return command as never;
}

/** Adds the options that `fleet init` and `fleet policy` share, apart from the terms. */
export const addPolicyOptions = <Result, Arguments extends unknown[], Options, Target>(
  command: Command<Result, Arguments, Options, Target>,
  clusterHelp: string,
) =>
  command
    .option('--dry-run', 'print the fault tolerance and collusion assumptions without signing anything')
    .option('--cluster <id>', clusterHelp)
    .option('--salt <text>', 'salt that hides the cluster id in its hash (16 random bytes by default)')
    .option(...deltaOption);
export type PolicyOptions = OptionsOf<typeof addPolicyOptions> & TermOptions;

/** Returns the values of options by flag, as a fleet's record stores them. */
export const listByFlag = (options: object): Record<string, string> =>
  Object.fromEntries(
    Object.entries(options).map(([name, value]: [string, unknown]) => [
      parsers.toFlag(name),
      typeof value === 'string' ? value : JSON.stringify(value),
    ]),
  );
