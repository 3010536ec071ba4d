/** Recognises the tokens that the node accepts or once accepted. A former token grants no access. */
import { createHmac } from 'node:crypto';
import { getErrorMessage, hashToken, type LoginEntry } from '@secagg/host';
import { type Node } from '../node';
import { type AcceptedTokenTable } from '../store/router/accepted-tokens';

export class KnownTokens {
  /** The digests are keyed, so that a backup does not let an attacker test guesses of a weak token. */
  private readonly key: Buffer;
  private readonly digests: Set<string>;
  private latestHash: Uint8Array | undefined;

  constructor(
    private readonly node: Pick<Node, 'context' | 'log'>,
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
    try {
      this.table.put(new Uint8Array(digest));
    } catch (error) {
      // A full disk must not lock out the gateway or the operator.
      this.node.log.warn({ detail: getErrorMessage(error) }, "failed to store the digest of the node's token");
    }
  }

  private computeDigest(tokenHash: Uint8Array): Buffer {
    return createHmac('sha256', this.key).update(tokenHash).digest();
  }
}
