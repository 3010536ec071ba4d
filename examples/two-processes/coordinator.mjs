// The coordinator holds only its own signing key, so it cannot decrypt any contribution.
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { parseCoordinatorKeys, SecureRewardAggregatorCoordinator } from '@secagg/protocol';
import { saveTo } from './save-file.mjs';

const [file] = process.argv.slice(2);
const keys = parseCoordinatorKeys(readFileSync(file));
const coordinator = new SecureRewardAggregatorCoordinator(keys, { save: saveTo(file) });

const server = createServer(coordinator.listener);
server.listen(0, '127.0.0.1', () => process.send(`http://127.0.0.1:${server.address().port}`));

// The time limits are generous for a slow machine. The round finishes as soon as every router has responded.
const { signal, reason } = await coordinator.runRound({ minParticipants: 4, collectMs: 100_000, committeeMs: 100_000 });
console.log('coordinator:', signal ? `aggregated ${signal.participant_count} routers` : reason);
