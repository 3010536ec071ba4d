/** The workspace's Jest environment, but it skips the rest of a spec after a test has failed. */
const Environment = require('../jest-environment.cjs');

module.exports = class extends Environment {
  #hasFailed = false;

  /** @param {import('jest-circus').Event} event */
  handleTestEvent(event) {
    if (event.name === 'test_done' && event.test.errors.length > 0) this.#hasFailed = true;
    if (event.name === 'test_start' && this.#hasFailed) event.test.mode = 'skip';
  }
};
