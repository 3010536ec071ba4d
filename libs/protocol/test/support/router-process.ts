/** A router in a child process. It participates once for each success rate that the parent sends. */
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { parseRouterKeys, SecureRewardAggregatorNode } from '../../src';

const [file, url] = process.argv.slice(2);
const node = new SecureRewardAggregatorNode(
  parseRouterKeys(readFileSync(file)),
  {
    url,
    save: (json) => {
      writeFileSync(`${file}.new`, json);
      renameSync(`${file}.new`, file);
    },
  },
  { signalMeasures: ['latency'], signalPeriodsDisjoint: true },
);

process.on('message', (success_rate: number) => {
  node.participate({ reward_signals: { 'm:t': { success_rate, avg_latency: 1, total_samples: 100 } } }).then(
    (result) => process.send?.({ signal: result?.signal ?? null }),
    (error: Error) => process.send?.({ error: error.message }),
  );
});
process.send?.('ready');
