/** Declares how each command selects its target, and which of its parameters are files. */
import { isatty } from 'node:tty';
import { FleetDirectory } from '../authority/directory/fleet-directory';
import { type RoleName } from '../installer/layout';
import { isUrl } from '../verification/proof-source';
import { type CommandLine, type Parameter } from './command-line';

export interface Traits {
  /** The roles that the command can work on if nothing selects a target, in the order of preference. */
  readonly roles?: readonly RoleName[];
  /** The command reports on every installed service. */
  readonly coversEach?: true;
  /** The parameters that select a target, apart from `place`. */
  readonly selectors?: readonly Parameter[];
  /** The parameter with the directory or key file in which the command works. */
  readonly place?: Parameter;
  /** The selections in the environment that the command uses, in the order of precedence. */
  readonly sources: readonly ('fleet' | 'service')[];
  readonly inputs?: readonly Parameter[];
  readonly outputs?: readonly Parameter[];
  /** By default, a command reads standard input only if one of its arguments is `-`. */
  readonly readsStandardInput?: boolean;
}

/** These options name a file or a directory to read, in every command that has them. */
export const INPUT_OPTIONS: readonly string[] = [
  'token-file',
  'authority',
  'signed',
  'aliases',
  'map',
  'transcripts',
  'key',
  'store-key',
  'litellm-key-file',
];

const FLEET_FIRST = ['fleet', 'service'] as const;
const SERVICE_FIRST = ['service', 'fleet'] as const;
const EVERY_ROLE = ['maintainer', 'node', 'coordinator'] as const;

const READER: Traits = { roles: EVERY_ROLE, selectors: [0], sources: FLEET_FIRST };
const OPERATOR: Traits = { roles: ['maintainer'], selectors: [0], sources: FLEET_FIRST };
const NODE_READER: Traits = { roles: ['node'], selectors: [0], sources: SERVICE_FIRST };
const FLEET_RUNNER: Traits = { place: 'dir', sources: ['fleet'] };
const AUTHORITY: Traits = { ...FLEET_RUNNER, roles: ['maintainer'], outputs: ['out'] };
const NODE_SETTINGS: Traits = { roles: ['node'], place: 'dir', sources: [] };
const SERVICE: Traits = { sources: ['service'] };

/** A verifier needs a service only for the authority's key. */
function describeVerifier(line: CommandLine): Traits {
  const source = line.get(0) ?? '-';
  return {
    roles: isUrl(source) ? undefined : EVERY_ROLE,
    selectors: ['authority', 'coordinator'],
    sources: FLEET_FIRST,
    inputs: [0],
    outputs: ['out'],
    readsStandardInput: source === '-' && !isatty(0),
  };
}

type Entry = Traits | ((line: CommandLine) => Traits);

/** A group's entry applies to all of its commands. */
const COMMANDS: Readonly<Record<string, Entry | undefined>> = {
  status: { ...READER, coversEach: true },
  doctor: { roles: EVERY_ROLE, coversEach: true, selectors: [0, 'coordinator', 'litellm'], sources: SERVICE_FIRST },
  'round status': READER,
  'round result': READER,
  'epoch show': READER,
  'evidence list': READER,
  suspicion: READER,
  audit: { ...READER, inputs: [0] },
  'round start': OPERATOR,
  'epoch start': OPERATOR,
  'login link': OPERATOR,
  names: NODE_READER,
  budget: NODE_READER,
  decision: describeVerifier,
  'evidence check': describeVerifier,
  'priors verify': describeVerifier,
  'priors export': { sources: FLEET_FIRST, inputs: [0], outputs: ['out'] },
  'fleet init': FLEET_RUNNER,
  'fleet up': FLEET_RUNNER,
  'fleet maintain': FLEET_RUNNER,
  'fleet freshness renew': (line) => (line.has('every') ? FLEET_RUNNER : AUTHORITY),
  'fleet sign': { ...AUTHORITY, inputs: [0] },
  'cluster apply': { ...AUTHORITY, inputs: [0] },
  watch: NODE_SETTINGS,
  unwatch: NODE_SETTINGS,
  join: (line) => ({ place: 'dir', sources: [], inputs: line.get(1)?.startsWith('@') ? [1] : [] }),
  // The maintainer's directory is moved, so a copy cannot stand in for it.
  service: (line) => ({ sources: [], inputs: ['ca', 'cert', ...(line.get(0) === 'maintainer' ? [] : [1, 2])] }),
  start: { place: 'dir', sources: [] },
  identity: { place: 0, sources: [] },
  'login add': { place: 'file', sources: [] },
  'login remove': { place: 'file', sources: [] },
  backup: (line) =>
    line.has('postgres')
      ? { roles: ['coordinator'], sources: [], outputs: [0] }
      : { place: 0, sources: [], outputs: [1] },
  restore: (line) => ({ place: line.has('postgres') ? undefined : 1, sources: [], inputs: [0] }),
  coordinator: SERVICE,
  'router-node': SERVICE,
  parent: SERVICE,
};

/** Returns undefined for a command that works only in its working directory. */
export function findTraits(line: CommandLine): Traits | undefined {
  const entry = COMMANDS[line.name] ?? COMMANDS[line.name.split(' ')[0]];
  if (entry) return typeof entry === 'function' ? entry(line) : entry;
  return line.getDefault('dir') instanceof FleetDirectory ? AUTHORITY : undefined;
}
