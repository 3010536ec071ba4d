import { join } from 'node:path';
import { type FreshnessProof, SecaggError, type Signed } from '@secagg/schema';
import { signedMessage } from '@secagg/schema/internal/messages/fields';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { type Logger } from 'pino';
import { readLimitedFile } from '@secagg/host/limited-read';
import { fileVersion } from '@secagg/host/public-files';

/** Verifies the documents, and throws a `SecaggError` to reject them. */
interface Recipient {
  take(documents: { policy: Signed; roster: Signed }): void;
  takeStatement(proof: FreshnessProof): void;
}

const FILES = ['policy.cbor', 'roster.cbor', 'freshness.cbor'] as const;

/** Loads policy.cbor, roster.cbor and freshness.cbor from a directory whenever one of them changes. */
export class DocumentsDirectory {
  private seen = '';

  constructor(
    private readonly path: string,
    private readonly fleet: Recipient,
    private readonly log: Logger,
  ) {}

  /** Accepts newer documents. Outdated or invalid documents are logged once and otherwise ignored. */
  check(): void {
    const now = FILES.map((file) => fileVersion(join(this.path, file))).join();
    if (now === this.seen) return;
    this.seen = now;
    const [policy, roster, freshness] = FILES.map((file) => this.read(file));
    if (policy && roster)
      this.offer('policy.cbor and roster.cbor', () =>
        this.fleet.take({ policy: signedMessage.decode(policy), roster: signedMessage.decode(roster) }),
      );
    if (freshness)
      this.offer('freshness.cbor', () => this.fleet.takeStatement(freshnessProofMessage.decode(freshness)));
  }

  private offer(what: string, take: () => void): void {
    try {
      take();
    } catch (error) {
      if (!(error instanceof SecaggError)) throw error;
      if (error.code === 'unavailable') {
        // The database is temporarily locked, so read the files again on the next poll.
        this.seen = '';
        return;
      }
      this.log.warn(
        { folder: this.path, what, detail: `${error.code}: ${error.message}` },
        'rejected documents in the documents directory',
      );
    }
  }

  private read(file: string): Uint8Array | undefined {
    try {
      return new Uint8Array(readLimitedFile(join(this.path, file)));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      // The directory may be temporarily missing or inaccessible.
      if (code !== 'ENOENT') this.log.warn({ folder: this.path, file, code }, 'a document cannot be read');
      return undefined;
    }
  }
}
