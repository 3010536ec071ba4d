/**
 * Failpoints for crash tests. The process kills itself, simulating a power cut, at the failpoint named in
 * SECAGG_UNSAFE_CRASH_AT: on the first call for `name`, or on the k-th call for `name#k`. SECAGG_UNSAFE_CRASH_TRACE
 * names a file that records every failpoint reached. Tests rely on these names:
 *
 * - before-durable:, in-durable: (inside the transaction) and after-durable:<write>, for every journal event (also as
 *   router/<event> and committee/<event>), {router,committee}/snapshot, observations-{accepted,taken,released},
 *   {router,committee,observations}/migration, signal-put, aggregate-observed and check. Some of the three also exist
 *   for purge, secrets-sealed-anew and observations-sealed.
 * - before-send: and after-send:<what> (the response has arrived), for the POST requests below and for fleet,
 *   freshness, open-round, round-status, latest-round, transcript, inclusion, work, views, attested-outcome,
 *   presence and arrivals.
 * - in-send:<what>, for POST requests: the body has been written to the socket, but there is no response yet.
 * - received:, before-reply: and after-reply:<operation>, for every operation of the node's own API.
 */
import { subscribe } from 'node:diagnostics_channel';
import { failpoint } from '@secagg/host/failpoint';

/** Maps the last path segment of each POST request to the coordinator to its failpoint name. */
const posted: Readonly<Record<string, string>> = {
  contributions: 'contribution',
  seats: 'seat',
  'epoch-signatures': 'epoch-signature',
  reports: 'report',
  votes: 'vote',
  transfers: 'transfer',
  answers: 'answer',
  outcomes: 'outcome',
};

/** Adds the `in-send` failpoints in a crash test. The subscription applies to the whole process. */
export function enableSendFailpoints({ SECAGG_UNSAFE_CRASH_AT, SECAGG_UNSAFE_CRASH_TRACE }: NodeJS.ProcessEnv): void {
  if (!SECAGG_UNSAFE_CRASH_AT && !SECAGG_UNSAFE_CRASH_TRACE) return;
  subscribe('undici:request:bodySent', (message) => {
    const { path } = (message as { request: { path: string } }).request;
    const what = posted[path.slice(path.lastIndexOf('/') + 1)];
    if (what !== undefined) failpoint(`in-send:${what}`);
  });
}
