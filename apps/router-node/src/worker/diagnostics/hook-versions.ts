/** Detects a LiteLLM hook that lacks a fix for counting or privacy. The version affects only the status. */
import { type Condition } from '@secagg/conditions/condition';
import { asObject } from '@secagg/gateway-formats/fields';
import { WARNING_TTL_MS } from '@secagg/node-feature/warning';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { hookOutdated } from '../../conditions/report-conditions';

/** The latest release with such a fix. It must equal `HOOK_VERSION` in deploy/litellm/secagg_hook/reporter.py. */
export const MIN_HOOK_VERSION = '0.20.0';

const VERSION = /^\d{1,4}\.\d{1,4}\.\d{1,4}$/;

export class HookVersions {
  private lastOutdatedMs: number | undefined;
  /** True if a current hook has reported since the latest report of an outdated hook. */
  private mayBeReplaced = false;

  /** @param report any payload of `POST /v1/ingest/litellm` */
  add(report: unknown, nowMs: number): void {
    const version = asObject(asObject(report)?.secagg)?.hook_version;
    if (typeof version !== 'string') return;
    this.mayBeReplaced = VERSION.test(version) && version.localeCompare(MIN_HOOK_VERSION, 'en', { numeric: true }) >= 0;
    if (!this.mayBeReplaced) this.lastOutdatedMs = nowMs;
  }

  /** A current hook does not clear the problem immediately, because several proxies can share a node. */
  check(nowMs: number): Condition[] {
    if (this.lastOutdatedMs === undefined) return [];
    // Use the absolute difference, so that the problem also clears if the clock was set back.
    const isRecent = Math.abs(nowMs - this.lastOutdatedMs) < (this.mayBeReplaced ? WARNING_TTL_MS : DAY_MS);
    return isRecent ? [hookOutdated({ release: MIN_HOOK_VERSION })] : [];
  }
}
