/**
 * Makes a node decline rounds while the policy is weaker than the terms that its owner has accepted
 * (docs/design/adr/0320-members-consent-to-weaker-terms.md). The decision depends only on the signed documents and on
 * the owner, so the node can reveal it to the coordinator.
 */
import { isDeepStrictEqual } from 'node:util';
import { type Condition } from '@secagg/conditions/condition';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { isLoopbackHost } from '@secagg/host/loopback';
import { ensure } from '@secagg/protocol/internal/core/checks/check';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type VerifiedRound } from '@secagg/protocol/internal/core/round/verified-round';
import {
  findReliedTerms,
  listTermsNeedingConsent,
  strengthenTerms,
} from '@secagg/protocol/internal/policy/weaker-terms';
import { SecaggError } from '@secagg/schema';
import { type Logger } from 'pino';
import { readJoinedTerms } from '../conditions/joined-terms';
import { termsWeakened, type UnacceptedPolicy } from '../conditions/policy-conditions';
import { logCondition } from '../conditions/reader';
import { type Config } from '../config';
import { formatMinute } from './result-schedule';
import { DAMAGED_RECORD, type TermsRecord, type TermsRecordTable } from '../store/router/terms-record';

export const CONSENT_CHECK = 'limits.accepted_terms';

/** The number of declined policies that the owner can still name. Renewals add one each, without any change of terms. */
const MAX_DECLINED = 64;

type Settings = Pick<Config, 'acceptPolicyVersion' | 'authorityKeyFile' | 'cluster' | 'coordinatorUrl' | 'localFleet'>;
type SeenPolicy = TermsRecord['declined'][number];

function addPolicy({ accepted, declined }: TermsRecord, policy: SeenPolicy): TermsRecord {
  const strengthened = accepted && strengthenTerms(accepted, policy.terms);
  if (accepted && listTermsNeedingConsent(accepted, policy.terms).length === 0)
    return { accepted: strengthened, declined: [] };
  const earlier = declined.filter(({ version }) => version !== policy.version);
  return { accepted: strengthened, declined: [...earlier, policy].slice(-MAX_DECLINED) };
}

/** Accepts exactly the terms of a declined policy, and compares the later policies with them. Ignores other versions. */
function acceptVersion(record: TermsRecord, version: number | undefined): TermsRecord {
  const index = record.declined.findIndex((policy) => policy.version === version);
  if (index < 0) return record;
  const [{ terms }, ...later] = record.declined.slice(index);
  return later.reduce(addPolicy, { accepted: terms, declined: [] });
}

/** Returns undefined if the latest policy needs no consent. */
function findUnaccepted({ accepted, declined }: TermsRecord): UnacceptedPolicy | undefined {
  const latest = declined.at(-1);
  return latest && { version: latest.version, weaker: accepted && listTermsNeedingConsent(accepted, latest.terms) };
}

/** In `secagg fleet up --local`, the operator owns every node. */
const followsOperator = ({ localFleet, coordinatorUrl }: Settings): boolean =>
  localFleet === true &&
  coordinatorUrl !== undefined &&
  isLoopbackHost(new URL(parseServiceUrl(coordinatorUrl).origin).hostname);

export class TermsConsent {
  /** Called after {@link accept} has stored a consent. */
  onAccepted: (() => void) | undefined;
  /** This is ahead of `saved` until {@link flush} succeeds. */
  private record: TermsRecord;
  private saved: TermsRecord | undefined;

  /** @param latest the node's documents at startup, before it has contacted the coordinator */
  constructor(
    private readonly settings: Settings,
    private readonly table: Pick<TermsRecordTable, 'read' | 'write'>,
    private readonly log: Pick<Logger, 'info' | 'warn'>,
    latest: FleetView | undefined,
  ) {
    const stored = table.read();
    if (stored === 'upgraded') this.record = { accepted: {}, declined: [] };
    else if (stored) this.record = this.saved = stored;
    else this.record = this.createFirstRecord(latest);
    if (!latest) return;
    // The node may have stopped after it stored a policy, and before it updated the record.
    this.advance(latest);
    this.flush();
    this.logUnaccepted();
  }

  /** Starts from the terms that `secagg join` stated. Without them, the node trusts the oldest policy that it has. */
  private createFirstRecord(latest: FleetView | undefined): TermsRecord {
    const { terms, problem } = readJoinedTerms(this.settings);
    if (problem) this.log.warn(`${problem}; the node declines rounds until you accept the policy`);
    const policies: SeenPolicy[] = [];
    for (let view = latest; view; view = view.previous) policies.unshift(...this.readPolicy(view));
    return policies.reduce(addPolicy, problem ? DAMAGED_RECORD : { accepted: terms?.values ?? {}, declined: [] });
  }

  /** Returns nothing if the policy does not list the node's cluster. */
  private readPolicy(view: FleetView): SeenPolicy[] {
    const terms = findReliedTerms(view, this.settings.cluster);
    return terms ? [{ version: view.policy.version, terms }] : [];
  }

  /** Call this with every new version of the documents, and then call {@link flush}. */
  observe(view: FleetView): void {
    const before = findUnaccepted(this.record);
    this.advance(view);
    if (!isDeepStrictEqual(findUnaccepted(this.record), before)) this.logUnaccepted();
  }

  private advance(view: FleetView): void {
    const { settings } = this;
    const consent = followsOperator(settings) ? view.policy.version : settings.acceptPolicyVersion;
    const seen = this.readPolicy(view).reduce(addPolicy, this.record);
    this.record = acceptVersion(seen, consent);
    if (this.record !== seen) this.log.info({ policy: consent }, 'weaker terms accepted');
  }

  flush(): void {
    if (!isDeepStrictEqual(this.record, this.saved)) this.save(this.record);
  }

  /** Throws `policy` if the round's own policy needs consent. */
  check({ view, config, at }: VerifiedRound): void {
    const { declined } = this.readPolicy(view).reduce(addPolicy, this.record);
    const problem = `round ${config.round} has terms that this node's owner has not accepted`;
    ensure(CONSENT_CHECK, declined.length === 0, 'policy', problem, at);
  }

  get isNeeded(): boolean {
    return this.record.declined.length > 0;
  }

  /**
   * Durably accepts a declined policy.
   * @returns a clause for each weaker term, or none if no policy needed consent
   * @throws SecaggError `policy` if the node has not seen that version, or if a later policy is weaker still
   */
  accept(version: number, latestVersion: number | undefined): string[] {
    const unaccepted = findUnaccepted(this.record);
    if (!unaccepted && version <= (latestVersion ?? 0)) return [];
    if (!unaccepted)
      throw new SecaggError(
        'policy',
        `this node has not received version ${version} of the policy; check the number, and that the operator has published it`,
      );
    const next = acceptVersion(this.record, version);
    if (findUnaccepted(next))
      throw new SecaggError(
        'policy',
        `this node needs your consent to version ${unaccepted.version} of the policy, and version ${version} does not ` +
          'cover its terms; read them with secagg status',
      );
    this.save(next);
    this.log.info({ policy: version }, 'weaker terms accepted');
    this.onAccepted?.();
    return unaccepted.weaker?.map(({ change }) => change) ?? [];
  }

  /** @param nextRoundMs when the next round is due, if that is known */
  listConditions(nextRoundMs?: number): Condition[] {
    const unaccepted = findUnaccepted(this.record);
    return unaccepted
      ? [termsWeakened({ ...unaccepted, deadline: nextRoundMs === undefined ? undefined : formatMinute(nextRoundMs) })]
      : [];
  }

  private logUnaccepted(): void {
    for (const condition of this.listConditions()) logCondition(this.log, condition);
  }

  private save(record: TermsRecord): void {
    this.table.write(record);
    this.record = this.saved = record;
  }
}
