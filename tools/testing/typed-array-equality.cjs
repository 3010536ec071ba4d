/** Speeds up `toEqual` for large typed arrays, which Jest compares by listing every index as a property. */
/* global expect */
const { isTypedArray } = require('node:util/types');

const getBytes = ({ buffer, byteOffset, byteLength }) => Buffer.from(buffer, byteOffset, byteLength);

// Only confirm equality. For all other values, the result is undefined and Jest's own comparison decides.
expect.addEqualityTesters([
  (a, b) =>
    (isTypedArray(a) &&
      isTypedArray(b) &&
      a.length > 0 &&
      b.length > 0 &&
      a.constructor === b.constructor &&
      getBytes(a).equals(getBytes(b))) ||
    undefined,
]);
