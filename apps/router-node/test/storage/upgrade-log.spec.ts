import { join } from 'node:path';
import { Database } from '@secagg/journal/sqlite';
import { observationMigrations, OBSERVATIONS_FILE } from '../../src/store/observations/observation-migrations';
import { useTestNode } from '../support/use-test-node';
import { useTestFolder } from '../support/test-directory';

const node = useTestNode();
const directory = useTestFolder();

it('logs the upgrade of a released store before it listens', async () => {
  const released = Database.open(join(directory(), OBSERVATIONS_FILE), observationMigrations.slice(0, 19));
  released.insert('reported_request', { request: '~name', observation: 1, at_ms: Date.now() });
  released.close();
  await node.start({ SECAGG_DATA_DIR: directory() });
  expect(node.logged()).toMatch(/upgrading observations\.db.*router-node listening/s);
  await node.stop();
});

it('logs no upgrade for a new store', async () => {
  await node.start();
  expect(node.logged()).not.toContain('upgrading');
});
