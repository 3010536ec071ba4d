/** Watches the TLS certificate that the nginx site of `secagg service install` serves for this coordinator. */
import { type Condition } from '@secagg/conditions/condition';
import { findMachineRoot } from '@secagg/host/database-record';
import { type Environment } from '@secagg/host/settings/read-settings';
import { checkSite } from '@secagg/host/tls/site-check';
import { findMissingSiteFile } from '@secagg/host/tls/site-files';
import { tlsFileMissing, tlsUnchecked } from '@secagg/host/tls/tls-conditions';
import { checkExpiries, type TlsExpiry } from '@secagg/host/tls/tls-expiry';

/** A renewal ends the warning within this time. Each check is one local handshake. */
export const SITE_CHECK_INTERVAL_MS = 5000;

export class SiteCertificate {
  /** The result of the latest successful check, so that a stopped nginx does not hide an expiry. */
  expiries: readonly TlsExpiry[] = [];
  private cause: string | undefined;
  private missingFile: string | undefined;
  private readonly root: string | undefined;

  /** Only the coordinator of the shipped unit is behind the site. A trial on the same machine is not. */
  constructor(environment: Environment) {
    this.root = findMachineRoot(environment);
  }

  async refresh(): Promise<void> {
    if (this.root === undefined) return;
    this.missingFile = findMissingSiteFile(this.root);
    const check = await checkSite(this.root);
    this.cause = 'cause' in check ? check.cause : undefined;
    if ('expiries' in check) this.expiries = check.expiries;
  }

  /** @param withCause whether the reader may see the server's paths and addresses */
  listConditions(nowMs: number, withCause: boolean): Condition[] {
    const { cause, missingFile } = this;
    return [
      ...(missingFile === undefined ? [] : [tlsFileMissing({ file: withCause ? missingFile : undefined })]),
      ...checkExpiries(this.expiries, nowMs, 'operator'),
      ...(cause !== undefined && withCause ? [tlsUnchecked({ cause })] : []),
    ];
  }
}
