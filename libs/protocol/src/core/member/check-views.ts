/**
 * A member's verification of the contributions to a closed round: it runs the public checks, then opens its own boxes
 * (docs/design/protocol.md, "Checking and reporting").
 */
import { sealingSuite, wipe } from '@secagg/crypto';
import { type Bytes, type MemberIndex, type PartyId, SecaggError, type Signed, type SubsetMask } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { closingMessage, headerMessage, type MemberView } from '@secagg/schema/internal/messages/round';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { checkLength } from '@secagg/crypto/internal/check-length';
import { ensure, under } from '../checks/check';
import { type CheckName } from '../checks/names';
import { checkInRound, getCoordinator } from '../round/statements';
import { type VerifiedRound } from '../round/verified-round';
import { bindToProof, disputeShares } from '../verified-inputs/contributions';
import { boxAad, boxDigest, commitmentsDigest, readSeeds, sealingInfo } from '../wire/bindings';
import { openDocument, sameBytes } from '../wire/documents';
import { type CheckedHeader, checkHeader, checkOrder, headersRoot } from '../round/decision';

/** A round as one member sees it. The seeds are secret and are wiped when the member has finished with the round. */
export interface OpenedViews {
  readonly round: VerifiedRound;
  readonly member: MemberIndex;
  readonly headers: readonly CheckedHeader[];
  readonly root: Bytes;
  readonly commitments: readonly Bytes[];
  /** For each contribution, the seeds of all pieces that this member holds, or undefined if its box is unusable. */
  readonly seeds: (Map<SubsetMask, Bytes> | undefined)[];
  /** The check that each unusable box failed, indexed by router. */
  readonly faults: ReadonlyMap<PartyId, CheckName>;
  /** The seeds of the contributions whose verifier shares are false, by position in `headers`. */
  readonly disputed?: ReadonlyMap<number, Bytes>;
  /** The sums that the second opening reuses. They include the masks of closed pairs, and are wiped with the seeds. */
  readonly keystreamSums?: Map<string, readonly (readonly [SubsetMask, Bytes])[]>;
}

/**
 * A contribution that passed the public checks, with the seeds from this member's box or the reason why the box is
 * unusable.
 */
export interface CheckedView {
  readonly header: CheckedHeader;
  readonly seeds: Map<SubsetMask, Bytes> | undefined;
  readonly fault?: CheckName;
  /** The seeds to publish, if they show that the router signed false verifier shares. */
  readonly dispute?: Bytes;
}

/**
 * Returns a function that runs every check that applies to a single contribution. That function throws if a public
 * check fails, but not if the box cannot be opened, which only makes the contribution unusable.
 */
export function viewChecker(
  round: VerifiedRound,
  member: MemberIndex,
  kemSecret: Bytes,
): (entry: MemberView) => CheckedView {
  checkBytes('kemSecret', kemSecret);
  const suite = sealingSuite(round.epoch.body.sealing_suite);
  const opener = suite.opener(kemSecret);
  const info = sealingInfo(round.config.fleet);
  /** Decrypts a box. Returns undefined unless it was sealed to this member for this router and round. */
  const openBox = ({ encapsulation, ciphertext }: MemberView['box'], aad: Bytes): Bytes | undefined =>
    unlessRefused(() => suite.open(opener, encapsulation, info, aad, ciphertext));
  return (entry) => {
    const header = checkHeader(round.view, round, entry.header);
    const { router, commitments_digest, box_digests } = header.header;
    const at = { party: router, ...round.at };
    const matches =
      sameBytes(commitments_digest, commitmentsDigest(entry.commitments)) &&
      sameBytes(box_digests[member], boxDigest(entry.box));
    ensure('header.digests', matches, 'wrong_digest', 'the commitments or the box do not match the signed header', at);
    checkLength('commitment list', entry.commitments, 32 * round.epoch.pieces.length, 'wrong_digest', at);
    const plaintext = openBox(entry.box, bindToProof(boxAad(round, router, member), round, header.header));
    const seeds = plaintext && readSeeds(round, member, router, plaintext, entry.commitments);
    const dispute = seeds && disputeShares(round, header.header, member, seeds);
    if (dispute) {
      erase({ header, seeds });
      return { header, seeds: undefined, fault: 'input.shares', dispute };
    }
    return { header, seeds, ...(seeds ? {} : { fault: plaintext ? 'box.commitments' : 'box.bound' }) };
  };
}

/**
 * Checks every contribution and opens every box. A box that cannot be opened only makes its contribution unusable.
 *
 * @param early Contributions that were checked before the round closed. This call consumes them.
 * @throws SecaggError if any header fails a public check. The whole list is then invalid, because the coordinator
 * should not have accepted that contribution.
 */
export function openViews(
  round: VerifiedRound,
  member: MemberIndex,
  kemSecret: Bytes,
  views: readonly MemberView[],
  early = new EarlyViews(),
): OpenedViews {
  const check = viewChecker(round, member, kemSecret);
  const checked: CheckedView[] = [];
  try {
    // Check for duplicates first, so that memory use is bounded by the number of routers on the roster.
    const routers = views.map(({ header }) => headerMessage.view(header.body).router);
    checkOrder(routers, round);
    for (const entry of views) checked.push(early.take(entry) ?? check(entry));
  } catch (error) {
    checked.forEach(erase);
    throw error;
  } finally {
    early.wipe();
  }
  const headers = checked.map(({ header }) => header);
  return {
    round,
    member,
    headers,
    root: headersRoot(headers),
    commitments: views.map((entry) => entry.commitments),
    seeds: checked.map(({ seeds }) => seeds),
    faults: new Map(checked.flatMap(({ header, fault }) => (fault ? [[header.header.router, fault]] : []))),
    disputed: new Map(checked.flatMap(({ dispute }, index) => (dispute ? [[index, dispute]] : []))),
    keystreamSums: new Map(),
  };
}

export function wipeSeeds(opened: OpenedViews): void {
  for (const seeds of opened.seeds) wipe(...(seeds?.values() ?? []));
  for (const sums of opened.keystreamSums?.values() ?? []) wipe(...sums.map(([, words]) => words));
  opened.keystreamSums?.clear();
}

/**
 * Caches the contributions that a member checks while a round is still collecting, so that little work remains after
 * the close. The cache does not affect the report, which covers only the list that the coordinator signed.
 */
export class EarlyViews {
  /** Indexed by the exact bytes of the header's signature. */
  private readonly held = new Map<string, { readonly entry: MemberView; readonly checked: CheckedView }>();
  private readonly routers = new Set<PartyId>();

  private isOver = false;

  /**
   * Adds a checked contribution.
   * @throws SecaggError `duplicate` for a second contribution from the same router, so that a coordinator cannot
   * exhaust this member's memory.
   */
  add(entry: MemberView, checked: CheckedView): void {
    const { router } = checked.header.header;
    const isSecond = this.routers.has(router);
    if (this.isOver || isSecond) erase(checked);
    else {
      this.routers.add(router);
      this.held.set(getCacheKey(entry), { entry, checked });
    }
    if (isSecond) throw new SecaggError('duplicate', `${router} appears twice in the contributions`, { party: router });
  }

  /** Removes and returns the cached result for a contribution, if the contribution is byte-for-byte identical. */
  take(entry: MemberView): CheckedView | undefined {
    const name = getCacheKey(entry);
    const found = this.held.get(name);
    if (!found || !isSame(found.entry, entry)) return undefined;
    this.held.delete(name);
    return found.checked;
  }

  /** Wipes the seeds of all unused entries. Entries added afterwards are wiped immediately. */
  wipe(): void {
    this.isOver = true;
    for (const { checked } of this.held.values()) erase(checked);
    this.held.clear();
    this.routers.clear();
  }
}

const erase = ({ seeds }: CheckedView): void => wipe(...(seeds?.values() ?? []));

const getCacheKey = ({ header }: MemberView): string => Buffer.from(header.signature).toString('latin1');

const isSame = (a: MemberView, b: MemberView): boolean =>
  sameBytes(a.header.body, b.header.body) &&
  sameBytes(a.commitments, b.commitments) &&
  sameBytes(a.box.encapsulation, b.box.encapsulation) &&
  sameBytes(a.box.ciphertext, b.box.ciphertext);

/**
 * Checks that the contribution list is the one that the coordinator signed when the round closed. Views are unsigned
 * and a member reports only once, so a forged or truncated list would otherwise waste its report.
 * @throws SecaggError `bad_signature`, `wrong_config` or `bad_proposal`.
 */
export function checkClosing({ round, root, headers }: OpenedViews, signed: Signed | undefined): void {
  const at = { party: round.config.coordinator, ...round.at };
  under('headers.closing', () => {
    if (!signed) throw new SecaggError('bad_signature', 'the contribution list has no signed closing', at);
    const { key, id } = getCoordinator(round);
    const closing = openDocument(closingMessage, round.config.fleet, signed, key, id);
    checkInRound(round, closing, id);
    if (closing.count !== headers.length || !sameBytes(closing.headers_root, root))
      throw new SecaggError('bad_proposal', 'the contributions do not match the signed closing', at);
  });
}
