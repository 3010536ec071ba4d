/** The options with which the owner of an existing router declares what its precomputed signals cannot show. */
import { ROUTED_REQUESTS_NOTE, signalDeclarationFields, type SignalDeclarations } from '@secagg/schema/internal';
import { count, rejectValue } from '../parse';
import { type NodeSettings } from './node-directory';

type NodeDeclarations = SignalDeclarations & { readonly severalSenders?: boolean | undefined };

const RETRY_TERMS =
  'the node recognises a retry by its Idempotency-Key header, or else by an identical body; a retry with a rebuilt ' +
  'body must have the key of the first attempt, or its requests count twice and have less privacy';

const { signalClusterHash, signalRateDecimals } = signalDeclarationFields;

export const clusterHashOption = [
  '--signal-cluster-hash <hash>',
  "the cluster_hash in your router's reward signals, if the router computes its own",
  (text: string): string => signalClusterHash.safeParse(text.trim()).data ?? rejectValue('16 to 64 characters'),
] as const;

export const disjointPeriodsOption = [
  '--signal-periods-disjoint',
  "declare that no request is in two of your router's reward signals",
] as const;

export const severalSendersOption = [
  '--several-senders',
  'declare that several workers or replicas send reward signals, and that no request is in two signals; a retry ' +
    'must repeat the body or the Idempotency-Key header',
] as const;

export const rateDecimalsOption = [
  '--signal-rate-decimals <n>',
  'declare that your router rounds the rates in its reward signals to this many decimal places',
  (text: string): number => signalRateDecimals.safeParse(count(text)).data ?? rejectValue('a number from 1 to 15'),
] as const;

/** Returns the declarations that were given, as settings of the node. */
export const pickDeclarations = (options: NodeDeclarations): NodeDeclarations =>
  Object.fromEntries(
    Object.entries(options).filter(([name]) => name in signalDeclarationFields || name === 'severalSenders'),
  );

/** States the terms on which a node accepts signals. */
export function describeSignalTerms(settings: NodeSettings): string[] | undefined {
  const retries = settings.severalSenders ? [RETRY_TERMS] : undefined;
  if ((settings.privacyUnit ?? 'request') !== 'request') return retries;
  const condition = `in precomputed signals, ${ROUTED_REQUESTS_NOTE.detail}; ${ROUTED_REQUESTS_NOTE.action}`;
  if (Object.keys(pickDeclarations(settings)).length === 0) return [condition];
  const fields =
    settings.signalRateDecimals === undefined
      ? 'signals contribute counts and success rates; latency, quality and cost also need request_bounds, ' +
        'quality_samples and cost_samples in each signal'
      : 'rounded signals contribute only counts and success rates, and large counts are scaled down; the other ' +
        'fields need unrounded values, request_bounds, quality_samples and cost_samples';
  return [fields, condition, ...(retries ?? [])];
}
