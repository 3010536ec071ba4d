/** The declarations of `fleet up --local`, which it passes to `join` for each of its nodes. */
import { isDeepStrictEqual } from 'node:util';
import { DEFAULT_MEASURES } from '@secagg/schema/internal/signal/measures';
import { type FleetDirectory } from '../fleet-directory/fleet-directory';
import { type InitOptions } from '../authority/init/init-options';
import {
  checkDeclarations,
  describeSignalTerms,
  type NodeDeclarations,
  warnAboutSignals,
} from '../joining/signal-declarations';
import { type NodeSettings, readNodeSettings } from '../node/node-directory';
import { UsageError } from '../base/output';
import { type LocalLayout } from './options';

/** Separates the nodes' declarations from the options that define the fleet, because a restart may change the former. */
export function splitSignalOptions({
  signalMeasures,
  signalClusterHash,
  signalPeriodsDisjoint,
  signalRateDecimals,
  severalSenders,
  ...options
}: InitOptions & NodeDeclarations): { readonly options: InitOptions; readonly declarations?: NodeDeclarations } {
  const declarations = { signalMeasures, signalClusterHash, signalPeriodsDisjoint, signalRateDecimals, severalSenders };
  const given = Object.entries(declarations).filter(([, value]) => value !== undefined);
  return { options, ...(given.length > 0 && { declarations: Object.fromEntries(given) }) };
}

/** Runs before a new fleet is written, so that the user can correct the command and repeat it. */
export function checkSignalOptions(
  directory: FleetDirectory,
  options: InitOptions,
  declarations: NodeDeclarations,
): void {
  const exists = directory.isInitialised();
  const layout = exists
    ? directory.policy().clusters[0].layout
    : { input: options.input ?? 'requests', measures: options.measures ?? DEFAULT_MEASURES };
  if (layout?.input !== 'signals')
    throw new UsageError(
      `--several-senders and the --signal options require --input signals${exists ? '; pass another --dir to start such a fleet' : ''}`,
    );
  checkDeclarations(layout, declarations);
}

export const hasDeclarations = (settings: NodeSettings, declarations: NodeDeclarations = {}): boolean =>
  Object.entries(declarations).every(([name, value]) =>
    isDeepStrictEqual(settings[name as keyof NodeDeclarations], value),
  );

/** States what the nodes declare for their routers' signals, or what happens to a signal without a declaration. */
export function describeLocalSignals(directory: FleetDirectory, { nodes }: LocalLayout): string[] {
  const [policy] = directory.policy().clusters;
  if (policy.layout?.input !== 'signals') return [];
  const lines = nodes.flatMap(({ id }) => {
    const settings = readNodeSettings(directory.at('nodes', id)) ?? {};
    return settings.signalMeasures ? (describeSignalTerms(settings) ?? []) : warnAboutSignals(policy, settings);
  });
  return [...new Set(lines)];
}
