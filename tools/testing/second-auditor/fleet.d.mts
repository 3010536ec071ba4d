import type { Buffer } from 'node:buffer';

export function openFleet(
  trustedKey: Buffer,
  files: { readonly policy: Buffer; readonly roster: Buffer },
): { readonly policy: object; readonly roster: object };

export function openEpoch(documents: object, bytes: Buffer, roundTime: number): object;
