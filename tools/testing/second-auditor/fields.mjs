// Validators for the field kinds in docs/design/protocol.md, "Field kinds". Each validator accepts a decoded value and
// a path to use in error messages, and throws if the value is invalid.
import { check } from './errors.mjs';

const LARGEST = Number.MAX_SAFE_INTEGER;

const validator = (isValid, expected) => (value, path) =>
  check(isValid(value), 'invalid', `${path}: expected ${expected}`);

const hasLength = ({ length }, min, max) => length >= min && length <= max;

export const uint = (min, max) =>
  validator((value) => typeof value === 'number' && value >= min && value <= max, `an integer from ${min} to ${max}`);

export const bytes = (min, max = min) =>
  validator((value) => Buffer.isBuffer(value) && hasLength(value, min, max), `${min} to ${max} bytes`);

export const text = (min, max, pattern) =>
  validator(
    (value) => typeof value === 'string' && hasLength(value, min, max) && (!pattern || pattern.test(value)),
    `a well-formed string of ${min} to ${max} characters`,
  );

export const oneOf = (...values) => validator((value) => values.includes(value), `one of ${values.join(', ')}`);

export const bool = oneOf(true, false);

export const array = (min, max, item, order) => (value, path) => {
  check(
    Array.isArray(value) && hasLength(value, min, max),
    'invalid',
    `${path}: expected an array of ${min} to ${max} items`,
  );
  value.forEach((entry, i) => item(entry, `${path}[${i}]`));
  if (order) checkIncreasing(value, order, path);
};

export const sorted = (min, max, item) => array(min, max, item, (entry) => entry);

export function checkIncreasing(entries, order, path) {
  const values = entries.map(order);
  for (let i = 1; i < values.length; i++)
    check(values[i - 1] < values[i], 'invalid', `${path}: entries must be strictly increasing`);
}

export const optional = (kind) => Object.assign((value, path) => kind(value, path), { optional: true });

export const map = (fields) => (value, path) => {
  const isMap = value !== null && typeof value === 'object' && !Array.isArray(value) && !Buffer.isBuffer(value);
  check(isMap, 'invalid', `${path}: expected a map`);
  for (const name of Object.keys(value))
    check(Object.hasOwn(fields, name), 'invalid', `${path}: unknown field ${name}`);
  for (const [name, kind] of Object.entries(fields)) {
    if (kind.optional && !Object.hasOwn(value, name)) continue;
    check(Object.hasOwn(value, name), 'invalid', `${path}: field ${name} is missing`);
    kind(value[name], `${path}.${name}`);
  }
};

export const version = uint(1, 1);
export const name = text(1, 64, /^[a-z0-9][a-z0-9._-]*$/);
export const cluster = text(16, 64, /^[0-9a-f]+$/);
export const counter = uint(1, LARGEST);
export const time = uint(0, 253402300799999);
export const digest = bytes(32);
export const signature = bytes(64);
export const member = uint(0, 29);
export const group = uint(0, 1023);
export const piece = uint(0, 2 ** 30 - 1);
export const suite = oneOf('pad', 'rlwe-2048', 'rlwe-4096');
export const sealingSuite = oneOf('hpke-x25519-sha256-aes256gcm', 'hpke-xwing-sha256-aes256gcm');
export const unit = oneOf('router', 'request', 'example');
export const role = oneOf('committee', 'coordinator', 'operator', 'router');
export const units = uint(0, LARGEST);
