/** Decodes and validates a message of the given shape. Throws if a field is invalid. */
export function parse(shape: 'policy' | 'announcement', bytes: Uint8Array, what: string): unknown;
