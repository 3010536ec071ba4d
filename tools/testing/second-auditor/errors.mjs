// A failed check, with its problem code (docs/design/protocol.md, "Problem codes") and a description of what failed.
export class AuditFailure extends Error {
  constructor(code, detail) {
    super(`${code}: ${detail}`);
    this.name = 'AuditFailure';
    this.code = code;
  }
}

export function fail(code, detail) {
  throw new AuditFailure(code, detail);
}

export function check(condition, code, detail) {
  if (!condition) fail(code, detail);
}

// Returns a check whose failures share a problem code and a subject.
export const createCheck = (code, what) => (condition, detail) => check(condition, code, `${what}: ${detail}`);

export const checkLength = (bytes, length, what) =>
  check(bytes.length === length, 'malformed', `${what}: expected ${length} bytes, got ${bytes.length}`);
