/** Recognises the tokens that the node accepts or once accepted. A former token grants no access. */
import { createHmac } from 'node:crypto';
import { hashToken, type LoginEntry } from '@secagg/host/public-files';
import { type Node } from '../node';
import { type AcceptedTokenTable } from '../store/router/accepted-tokens';
import { TASKS } from '../tasks';

export class KnownTokens {
  /** The digests are keyed, so that a backup does not let an attacker test guesses of a weak token. */
  private readonly key: Buffer;
  private readonly digests: Set<string>;
  private latestHash: Uint8Array | undefined;
  /** The digests that the table still lacks, oldest first. */
  private readonly unstored: Uint8Array[] = [];

  constructor(
    private readonly node: Pick<Node, 'context' | 'tasks'>,
    private readonly table: AcceptedTokenTable,
    private readonly readLogins: () => readonly LoginEntry[],
  ) {
    this.key = createHmac('sha256', node.context.identity.secretKey).update('secagg/accepted-token/v1').digest();
    this.digests = new Set(table.list().map((digest) => Buffer.from(digest).toString('hex')));
    this.listLogins();
  }

  /** Lists the current logins, and remembers a new token. */
  readonly listLogins = (): readonly LoginEntry[] => {
    const logins = this.readLogins();
    for (const { tokenHash } of logins) if (tokenHash !== this.latestHash) this.remember(tokenHash);
    return logins;
  };

  has(token: string | undefined): boolean {
    this.listLogins();
    return token !== undefined && this.digests.has(this.computeDigest(hashToken(token)).toString('hex'));
  }

  private remember(tokenHash: Uint8Array): void {
    this.latestHash = tokenHash;
    const digest = this.computeDigest(tokenHash);
    this.digests.add(digest.toString('hex'));
    this.unstored.push(new Uint8Array(digest));
    // Write in the background, because a lock or a full disk must not lock out the gateway or the operator.
    void this.node.tasks.runUntilDone(TASKS.tokens, () => this.storeDigests());
  }

  private storeDigests(): void {
    for (; this.unstored.length > 0; this.unstored.shift()) this.table.put(this.unstored[0]);
  }

  private computeDigest(tokenHash: Uint8Array): Buffer {
    return createHmac('sha256', this.key).update(tokenHash).digest();
  }
}
