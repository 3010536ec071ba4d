/** Shared command-line parsing for the tools, based on commander. Invalid arguments result in exit status 2. */
import { accessSync, constants, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { type TypedCommand } from '@secagg/host/typed-command';
import { Command, CommanderError, InvalidArgumentError } from 'commander';

const rejectValue = (what: string): never => {
  throw new InvalidArgumentError(`Expected ${what}.`);
};

export const wholeNumber = (min: number, max: number) => (text: string) => {
  const value = Number(text);
  return /^\d+$/.test(text) && value >= min && value <= max ? value : rejectValue(`an integer from ${min} to ${max}`);
};

export const numberFrom = (min: number, max: number) => (text: string) => {
  const value = Number(text);
  return text.trim() !== '' && value >= min && value <= max ? value : rejectValue(`a number from ${min} to ${max}`);
};

/** Parses a number strictly between `low` and `high`. */
export const numberBetween = (low: number, high: number) => (text: string) => {
  const value = Number(text);
  return text.trim() !== '' && value > low && value < high
    ? value
    : rejectValue(`a number greater than ${low} and less than ${high}`);
};

export const oneOf =
  <T extends string>(...choices: readonly T[]) =>
  (text: string): T =>
    choices.find((choice) => choice === text) ?? rejectValue(choices.join(' or '));

/** Checks up front that an output file is writable, so that a long run does not fail at the end. */
export const outputFile = (path: string): string => {
  const directory = dirname(path);
  if (!statSync(directory, { throwIfNoEntry: false })?.isDirectory())
    throw new InvalidArgumentError(`The directory ${directory} does not exist.`);
  const file = statSync(path, { throwIfNoEntry: false });
  if (file?.isDirectory()) throw new InvalidArgumentError('Expected a file, got a directory.');
  try {
    accessSync(file ? path : directory, constants.W_OK);
  } catch {
    throw new InvalidArgumentError('The file is not writable.');
  }
  return path;
};

/** Creates a command that prints usage errors and throws `CommanderError` instead of exiting. */
export const toolCommand = (name: string, description: string): TypedCommand =>
  new Command(name)
    .description(description)
    .allowExcessArguments(false)
    .exitOverride()
    .showHelpAfterError('(run with --help for usage)') as unknown as TypedCommand;

/**
 * Parses the options and runs a tool.
 * @returns the exit status
 */
export async function runTool<Options, Status>(
  parse: () => Options,
  run: (options: Options) => Promise<Status> | Status,
): Promise<Status | 0 | 2> {
  let options: Options;
  try {
    options = parse();
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
    throw error;
  }
  return run(options);
}

/** Exits even if handles remain open. `process.exit` alone discards the output that a slow reader has not accepted. */
export async function exitAfterOutput(status: number): Promise<never> {
  const flush = (stream: NodeJS.WriteStream) => new Promise((resolve) => stream.write('', resolve));
  await Promise.all([process.stdout, process.stderr].map(flush));
  process.exit(status);
}
