import type { Buffer } from 'node:buffer';

export function openFleet(
  trustedKey: Buffer,
  files: { readonly policy: Buffer; readonly roster: Buffer },
): { readonly policy: object; readonly roster: object };

/** A verified epoch. It also has the other fields of the epoch's message. */
interface OpenedEpoch {
  readonly epoch: number;
  readonly hash: Buffer;
  readonly committee: Committee;
}

interface Committee {
  readonly size: number;
  readonly threshold: number;
  readonly quorum: number;
  readonly usableThreshold: number;
  readonly pieces: readonly number[];
}

export function openEpoch(documents: object, bytes: Buffer, roundTime: number): OpenedEpoch;
