/** Reports when the coordinator's TLS certificate expires. */
import { isDeepStrictEqual } from 'node:util';
import { renderCondition } from '@secagg/conditions/render';
import { shellQuote } from '@secagg/host/shell-quote';
import { checkSite } from '@secagg/host/tls/site-check';
import { findMissingSiteFile } from '@secagg/host/tls/site-files';
import { describeExpiry, tlsFileMissing, tlsUnchecked } from '@secagg/host/tls/tls-conditions';
import { checkExpiries, type TlsExpiry } from '@secagg/host/tls/tls-expiry';
import { type Owner } from './conditions';
import { type Finding, ok, report, toReportedFindings } from './finding';

/** A certificate that expires soon is a warning, and one that has expired is a fault. */
export function checkTls(expiries: readonly TlsExpiry[], owner: Owner): Finding[] {
  if (expiries.length === 0) return [];
  const nowMs = Date.now();
  const expired = expiries.filter(({ expiresMs }) => expiresMs < nowMs);
  const conditions = checkExpiries(expiries, nowMs, owner);
  const [server] = expiries;
  const [serverCondition] = checkExpiries([server], nowMs, owner);
  const isServerReported = conditions.some((condition) => isDeepStrictEqual(condition, serverCondition));
  const summary = `the coordinator's TLS certificate ${describeExpiry({ ...server, nowMs })}`;
  return [
    ...(isServerReported ? [] : [ok('tls_certificate', summary)]),
    ...checkExpiries(expired, nowMs, owner).map((condition) => report(condition, owner)),
    ...toReportedFindings(
      conditions.map((condition) => renderCondition(condition, { actors: [owner], quote: shellQuote })),
    ),
  ];
}

/** Checks this machine's nginx site, which also works while the coordinator is stopped. */
export async function checkOwnSite(): Promise<Finding[]> {
  const check = await checkSite('/');
  const file = findMissingSiteFile('/');
  return [
    ...(file === undefined ? [] : [report(tlsFileMissing({ file }), 'operator')]),
    ...('expiries' in check ? checkTls(check.expiries, 'operator') : [report(tlsUnchecked(check), 'operator')]),
  ];
}

/** The doctor can learn of one certificate from the site, from its own connection and from the service. */
export const omitRepeatedTls = (findings: readonly Finding[]): Finding[] =>
  findings.filter(
    ({ check, detail }, index) =>
      !check.startsWith('tls_') ||
      findings.findIndex((other) => other.check === check && other.detail === detail) === index,
  );
