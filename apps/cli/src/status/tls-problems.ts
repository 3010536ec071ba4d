/** Adds the expiry of the TLS certificates that this command has received to a coordinator's overview. */
import { type Overview } from '@secagg/client';
import { renderCondition } from '@secagg/conditions/render';
import { shellQuote } from '@secagg/host/shell-quote';
import { checkExpiries, ReceivedCertificates } from '@secagg/host/tls/tls-expiry';
import { type Target } from '../target/target';

/** A coordinator behind another proxy does not know its certificate, and none knows this machine's copy of the root. */
export async function fetchOverviewWithTls(
  target: Target,
  url: string,
  tokenFile: string | undefined,
): Promise<Overview> {
  const certificates = new ReceivedCertificates();
  const overview = await target.withCoordinator(url, { tokenFile, onCertificates: certificates.record }, (client) =>
    client.overview(),
  );
  // The coordinator does not show the contacts to a member.
  const owner = overview.contacts ? 'operator' : 'node_owner';
  const own = checkExpiries(certificates.list(), Date.now(), owner)
    .filter(({ detail }) => !overview.due.some((reported) => reported.detail === detail))
    .map((condition) => renderCondition(condition, { actors: [owner], quote: shellQuote }));
  return { ...overview, due: [...overview.due, ...own] };
}
