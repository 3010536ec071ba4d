/** Parsers for option values. Each rejects invalid input with a description of what it expects. */
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { expandHome, InvalidValueError, plainText, splitList } from '@secagg/host/settings/text-value';
import { SecaggError } from '@secagg/schema';
import { decodeHexKey } from '@secagg/schema/internal/key-text';
import { InvalidArgumentError } from 'commander';
import * as z from 'zod';
import { UsageError } from './output';

export const rejectValue = (what: string): never => {
  throw new InvalidArgumentError(`It must be ${what}.`);
};

/** Returns the flag of an option's property, such as `--dry-run` for `dryRun`. */
export const toFlag = (name: string): string => `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`;

export function asArgument<Value>(parse: () => Value): Value {
  try {
    return parse();
  } catch (error) {
    if (error instanceof InvalidValueError) throw new InvalidArgumentError(`It ${error.message}.`);
    throw error;
  }
}

/** The default parser, used for names and paths. */
export const parseText = (text: string): string => asArgument(() => expandHome(plainText(text)));

/** Parses a path outside Commander, which would not print its own type of error there. */
export function parsePath(text: string): string {
  try {
    return parseText(text);
  } catch (error) {
    throw error instanceof InvalidArgumentError ? new UsageError(`invalid path. ${error.message}`) : error;
  }
}

/** Commander also passes the previous value to a parser, so these parsers must accept only one argument. */
export const number = (text: string): number => {
  const value = Number(text);
  return text.trim() !== '' && Number.isFinite(value) ? value : rejectValue('a number');
};

export const positive = (text: string): number => {
  const value = number(text);
  return value > 0 ? value : rejectValue('a number above 0');
};

export const nonNegative = (text: string): number => {
  const value = number(text);
  return value >= 0 ? value : rejectValue('a number of at least 0');
};

export const count = (text: string): number => (/^\d{1,15}$/.test(text) ? Number(text) : rejectValue('a whole number'));

export const positiveCount = (text: string): number =>
  /^\d{1,15}$/.test(text) && Number(text) > 0 ? Number(text) : rejectValue('a whole number of at least 1');

/** Accepts separators between thousands. */
export const groupedCount = (text: string): number => positiveCount(text.trim().replace(/[,_](?=\d{3}(\D|$))/g, ''));

export const listenPort = (text: string): number =>
  /^\d{1,5}$/.test(text) && Number(text) > 0 && Number(text) <= 65_535 ? Number(text) : rejectValue('from 1 to 65535');

/** Parses delta. It is at most 0.5, because the wire format encodes its reciprocal as an integer of at least 2. */
export const delta = (text: string): number => {
  const value = number(text);
  return value > 0 && value <= 0.5 ? value : rejectValue('a number above 0 and at most 0.5');
};

/** Parses a list of names, which can contain spaces. */
export const list = (text: string): string[] => {
  // Spreadsheets and other locales suggest these separators, which would silently become part of one name.
  if (/[;\uFF0C\uFF1B\u3001]/.test(text)) rejectValue('a list, separated by ordinary commas, such as a,b');
  const entries = asArgument(() => splitList(text))
    .map(parseText)
    .filter((entry) => entry !== '');
  return entries.length > 0 ? entries : rejectValue('a list, separated by commas');
};

/** Returns false for a name that an option would split or change, such as one with a comma. */
export function canBeListed(name: string): boolean {
  try {
    return list(name)[0] === name;
  } catch {
    return false;
  }
}

export const nameList = (text: string): string[] => [...new Set(list(text))];

/** Parses a list whose entries cannot contain white space, which therefore also separates them. */
export const wordList = (text: string): string[] => list(text).flatMap((entry) => entry.split(/\s+/));

export const choiceList =
  <T extends string>(...choices: readonly T[]) =>
  (text: string): T[] => [...new Set(wordList(text).map(oneOf(...choices)))];

/**
 * Makes a repeated option combine its lists, which may overlap. Otherwise the last list applies, with a warning. A
 * released option must retain its behaviour, because a script could otherwise sign a wider policy than before.
 */
export const collect =
  (parse: (text: string) => string[]) =>
  (text: string, before: string[] = []): string[] => [
    ...before,
    ...parse(text).filter((entry) => !before.includes(entry)),
  ];

/** Parses the arguments of a command as one list, because a shell splits `[a, b]` into two arguments. */
export function parseNameArguments(args: readonly string[]): string[] {
  if (args.length > 1 && /^[[{]/.test(args[0]) && !/[\]}]$/.test(args[0])) return nameList(args.join());
  // As in `a,,b`, an empty entry is an error only if the list has no name.
  const named = args.filter((text) => /[^\s,]/.test(text));
  return [...new Set((named.length > 0 ? named : args).flatMap(list))];
}

export const oneModel = (text: string): string => (list(text).length === 1 ? list(text)[0] : rejectValue('one model'));

/**
 * Parses a member list. The policy represents "all routers" as an empty list, but the user must write `*`, because an
 * empty argument usually comes from an unset shell variable.
 */
export const membersOrAll = (text: string): string[] => {
  if (text.trim() === '*') return [];
  return text.trim() === ''
    ? rejectValue("a list, separated by commas, or '*' for every router of the roster")
    : wordList(text);
};

export const oneOf =
  <T extends string>(...choices: readonly T[]) =>
  (text: string): T =>
    choices.find((choice) => choice === text) ?? rejectValue(`one of ${choices.join(', ')}`);

export const publicKey = (text: string): Uint8Array => decodeHexKey(text) ?? rejectValue('64 hexadecimal digits');

const isoTime = z.union([z.iso.date(), z.iso.datetime({ offset: true, local: true })]);

/**
 * Parses an ISO 8601 time into Unix milliseconds. Other formats are rejected, because their meaning depends on the
 * locale.
 */
export const time = (text: string): number =>
  isoTime.safeParse(text).success ? Date.parse(text) : rejectValue('a time in ISO 8601, such as 2027-01-31T12:00:00Z');

/** Validates a service URL. Avoids Commander's error type, which would print the URL and any password in it. */
export const serviceUrl = (text: string): string => {
  try {
    parseServiceUrl(text);
    return text;
  } catch (error) {
    if (error instanceof SecaggError) throw new UsageError(`invalid service URL: ${error.message}`);
    throw error;
  }
};

/** Returns a URL without its password, and any other text as it is. */
export const hidePassword = (text: string): string =>
  /^https?:/i.test(text) ? text.replace(/(?<=^\w+:\/\/)[^/]*@/, '') : text;
