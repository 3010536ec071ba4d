/**
 * Limits the size of the waiting signals, so that unlisted names never displace a pair that the policy signs
 * (docs/design/adr/0328-cost-follows-the-change.md).
 */
import { aliasedKey, type Aliases } from '@secagg/gateway-formats/aliases';
import { SecaggError } from '@secagg/schema';
import { MAX_LAYOUT_KEYS } from '@secagg/schema/internal/layout/layout';
import { addTotals, type SignalTotals } from '@secagg/schema/internal/signal/totals';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type ObservationTables } from '../../store/observations/observation-tables';

type Tables = Pick<ObservationTables, 'localSignal' | 'buckets'>;

/** Ensures that every count in the status is an exact integer. Listed and unlisted pairs each have this limit. */
const MAX_WAITING_REQUESTS = 1e15;

/** Tracks how much of each limit the waiting signals use. */
class UsedCapacity {
  /** The waiting names, apart from the exact keys of signed pairs. */
  readonly names = new Set<string>();
  readonly requests = { listed: 0, unlisted: 0 };

  constructor(private readonly buckets: Tables['buckets']) {}

  add({ pairs }: SignalTotals): void {
    for (const [key, { requests = 0 }] of Object.entries(pairs)) {
      if (!this.buckets.isSigned(key)) this.names.add(key);
      this.requests[this.buckets.isUnlisted(key) ? 'unlisted' : 'listed'] += requests;
    }
  }
}

/**
 * Applies the aliases, and returns the pairs that the node can store. If there is no capacity for another name, a pair
 * is stored under the signed key that it matches, or else omitted.
 * @throws SecaggError `too_large` if the node would have to omit a pair that the fleet may list
 */
export function admitPairs({ localSignal, buckets }: Tables, totals: SignalTotals, aliases: Aliases): SignalTotals {
  const used = localSignal.follow('capacity', [buckets.signed], () => new UsedCapacity(buckets));
  const aliased = addTotals([totals], (given) => {
    const key = aliasedKey(aliases, given);
    return isWatchKey(key) ? undefined : key;
  });
  const requests = { ...used.requests };
  let names = used.names.size;

  function reserveName(key: string): boolean {
    if (buckets.isSigned(key) || used.names.has(key)) return true;
    if (names >= MAX_LAYOUT_KEYS) return false;
    names += 1;
    return true;
  }

  return addTotals([aliased], (key) => {
    const count = aliased.pairs[key].requests ?? 0;
    if (buckets.isUnlisted(key)) {
      if (requests.unlisted + count > MAX_WAITING_REQUESTS || !reserveName(key)) return undefined;
      requests.unlisted += count;
      return key;
    }
    requests.listed += count;
    if (requests.listed > MAX_WAITING_REQUESTS)
      throw new SecaggError('too_large', `the waiting signals have too many requests (limit: ${MAX_WAITING_REQUESTS})`);
    if (reserveName(key)) return key;
    if (buckets.signed) return buckets.getBucket(key);
    throw new SecaggError(
      'too_large',
      `the waiting signals have too many keys (limit: ${MAX_LAYOUT_KEYS}); send the signal again when the node has ` +
        'a policy with signed pairs',
    );
  });
}
