/** Gives fast-check a default seed, so that a property test has the same outcome in every run. */
/* global jest */

// The factory runs only in the specs that import the library.
jest.doMock('fast-check', () => {
  const fc = jest.requireActual('fast-check');
  fc.configureGlobal({ seed: Number(process.env.TEST_PROPERTY_SEED ?? 1) });
  return fc;
});
