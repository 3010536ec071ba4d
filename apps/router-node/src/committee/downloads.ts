/**
 * Tracks a member's large downloads, so that it can limit their memory and cancel those that it no longer needs. On a
 * slow link, a transcript takes many minutes to download.
 */
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type RoundConfig } from '@secagg/schema';
import { withEitherSignal } from './either-signal';

type DownloadKind = 'views' | 'presence' | 'transcript';

interface Download {
  readonly kind: DownloadKind;
  /** The round's key. */
  readonly key: string;
  readonly epoch: number;
}

/** Ends a step whose download must wait for another round's download. */
export class DownloadDeferred extends Error {}

/** Ends a step whose result is no longer needed, or whose secrets have been erased. */
export class DownloadCancelled extends Error {}

export class Downloads {
  private readonly active = new Map<AbortController, Download>();
  /** The keys of the rounds whose download has been deferred, in the order in which they began to wait. */
  private readonly waiting = new Set<string>();

  /**
   * Runs a download together with the work that retains its bytes. At most one transcript of each kind is in memory.
   * The kinds do not wait for each other, so that an attestation cannot delay a later round's result.
   * @throws DownloadDeferred if a transcript of this kind is in progress
   * @throws DownloadCancelled if {@link cancel} selects this download
   */
  async run<T>(
    kind: DownloadKind,
    { cluster, round, epoch }: RoundConfig,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const key = roundKey(cluster, round);
    if (kind !== 'views') {
      if ([...this.active.values()].some((other) => other.kind === kind)) {
        this.waiting.add(key);
        throw new DownloadDeferred("another round's transcript is being downloaded");
      }
      this.waiting.delete(key);
    }
    const cancellation = new AbortController();
    this.active.set(cancellation, { kind, key, epoch });
    try {
      const result = await withEitherSignal(signal, cancellation.signal, work);
      cancellation.signal.throwIfAborted();
      return result;
    } finally {
      this.active.delete(cancellation);
    }
  }

  /** Returns the rounds that wait for a download, longest wait first. Forgets those that are no longer requested. */
  listWaiting(isRequested: (key: string) => boolean): string[] {
    for (const key of this.waiting) if (!isRequested(key)) this.waiting.delete(key);
    return [...this.waiting];
  }

  cancel(reason: string, isSelected: (download: Download) => boolean): void {
    for (const [cancellation, download] of this.active)
      if (isSelected(download)) cancellation.abort(new DownloadCancelled(reason));
  }
}
