// A router contributes its signal, serves on the committee and verifies the result.
import { readFileSync } from 'node:fs';
import { parseRouterKeys, SecureRewardAggregatorNode } from '@secagg/protocol';
import { saveTo } from './save-file.mjs';

const [file, url, successRate] = process.argv.slice(2);
const node = new SecureRewardAggregatorNode(parseRouterKeys(readFileSync(file)), {
  send: async (body) => (await fetch(url, { method: 'POST', body })).text(),
  save: saveTo(file),
});

const own = { success_rate: Number(successRate), avg_latency: 1.5, total_samples: 100 };
const result = await node.participate({ reward_signals: { 'gpt-4:code': own } });
if (!result) throw new Error('the round was aborted');
const fleet = result.signal.reward_signals['gpt-4:code'];
console.log(
  `${node.routerId}: own success rate ${own.success_rate.toFixed(2)}, fleet ${fleet.success_rate.toFixed(2)}`,
);
