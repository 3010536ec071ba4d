import { type Instruments } from './instruments';

/** The values are in seconds. */
export interface Lifetimes {
  readonly documents: Readonly<Record<string, number>>;
  readonly statementAge?: number;
}

/** Returns a function that replaces all series. */
export function lifetimeMetrics(instruments: Instruments): (lifetimes: Lifetimes) => void {
  const lifetime = instruments.gauge(
    'secure_agg_lifetime_seconds',
    'Whole lifetime of the policy, roster, own certificate, freshness statement (without its grace period) or online key',
    ['document'],
  );
  const age = instruments.gauge(
    'secure_agg_freshness_age_seconds',
    'Age of the latest freshness statement. Absent if the service has none, or the policy requires none',
  );
  age.remove();
  return ({ documents, statementAge }) => {
    lifetime.reset();
    for (const [document, seconds] of Object.entries(documents)) lifetime.set({ document }, seconds);
    if (statementAge === undefined) age.remove();
    else age.set(statementAge);
  };
}
