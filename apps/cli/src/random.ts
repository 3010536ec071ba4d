import { randomFillSync } from 'node:crypto';

export const random = (length: number): Uint8Array => randomFillSync(new Uint8Array(length));
