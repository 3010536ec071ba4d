/** Derives the options, nodes and ports of a local fleet. */
import { ASSUMED_ROUTERS } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { numberRouters } from '@secagg/protocol/internal/policy/terms/committee';
import { chooseOwnLimits } from '@secagg/schema/internal/layout/own-limits';
import { type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { LOCAL_DEFAULTS } from '../authority/init/fleet-definition';
import { type InitOptions } from '../authority/init/init-options';
import { type NodeDeclarations } from '../joining/signal-declarations';
import { NEW_NODE_SETTINGS, ROWS_PER_LOCAL_NODE } from '../node/node-directory';
import { UsageError } from '../base/output';
import { type NodeChanges } from '../base/configuration-types';

const MAX_PORT = 65_535;
/** The capacity of the store also delays the send time, by two seconds at this size. */
const LOCAL_NODE_LIMITS = { maxRequestsPerRound: ROWS_PER_LOCAL_NODE, maxObservations: 40_000 };
/** With quotas, the limits grow with the pairs, so that each counts at least this many requests. */
const MIN_ROWS_PER_PAIR = 400;

/** Returns the limits of a new local node. */
export function chooseLocalLimits(pairs: SignedPairs | undefined): NodeChanges {
  if (!pairs?.quota) return LOCAL_NODE_LIMITS;
  const needed = chooseOwnLimits(pairs, MIN_ROWS_PER_PAIR);
  return {
    maxRequestsPerRound: Math.max(LOCAL_NODE_LIMITS.maxRequestsPerRound, needed.maxRequestsPerRound),
    maxObservations: Math.max(LOCAL_NODE_LIMITS.maxObservations, needed.maxObservations),
  };
}

export interface LocalParty {
  readonly id: string;
  readonly port: number;
}

export interface LocalLayout {
  readonly coordinator: LocalParty;
  readonly nodes: readonly LocalParty[];
  /** The `--signal-*` options for every node. A node retains a declaration that a later start omits. */
  readonly declarations?: NodeDeclarations | undefined;
}

export const formatLocalUrl = ({ port }: LocalParty): string => `http://127.0.0.1:${port}`;

export function addLocalDefaults(options: InitOptions): InitOptions {
  if (options.periods) throw new UsageError('--local and --periods are mutually exclusive');
  return { nodes: numberRouters(ASSUMED_ROUTERS), ...options, dev: true, local: true };
}

/** @param flags the options that define the fleet, as `listGivenOptions` returns them */
export function planLayout(flags: Readonly<Record<string, string | undefined>> = {}): LocalLayout {
  const { protocol, hostname, port, origin, href } = new URL(flags['--coordinator'] ?? LOCAL_DEFAULTS.coordinator);
  if (protocol !== 'http:' || !['127.0.0.1', 'localhost'].includes(hostname) || !Number(port) || href !== `${origin}/`)
    throw new UsageError('with --local, --coordinator must have the form http://127.0.0.1:PORT');
  const ids = new Set(['--nodes', '--candidates'].flatMap((flag) => JSON.parse(flags[flag] ?? '[]') as string[]));
  const firstPort = origin === LOCAL_DEFAULTS.coordinator ? NEW_NODE_SETTINGS.port : Number(port) + 1;
  if (firstPort + ids.size - 1 > MAX_PORT)
    throw new UsageError(`the nodes need ${ids.size} ports after ${port}; pass a lower port in --coordinator`);
  return {
    coordinator: { id: 'coordinator', port: Number(port) },
    nodes: [...ids].map((id, index) => ({ id, port: firstPort + index })),
  };
}
