/** Declares the condition of a scraper that lacks the monitor token, which a coordinator and a node report. */
import { type Actor, defineCondition } from '@secagg/conditions/condition';

/** A client without the token must not be able to make the service look unhealthy, or to choose the text. */
export const scrapeRejected = defineCondition<{ owner: Actor; advice: string }>({
  reason: 'scrape_rejected',
  title: 'A metrics request was rejected',
  summary:
    'A request for `/metrics` in the last ten minutes lacked [the monitor token](monitoring.md#protect-the-results). ' +
    'Any client can cause this.',
  severity: 'note',
  detail: () => 'a request for /metrics was rejected in the last ten minutes, because its token was wrong or missing',
  remedies: ({ owner, advice }) => [{ actor: owner, text: `if that request came from your Prometheus, ${advice}` }],
});
