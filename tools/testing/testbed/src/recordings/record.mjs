/** Records the spans of the sources in this directory: node tools/testing/testbed/src/recordings/record.mjs SOURCE... */
import { join } from 'node:path';
import { importSource } from '../../../../build/node-bundle.mjs';

const sources = process.argv.slice(2);
if (sources.length === 0) throw new Error('expected the names of the sources to record, such as pydantic-ai');
const { recordSource } = await importSource('tools/testing/testbed/src/recordings/record-source.ts');
for (const source of sources) await recordSource(join(import.meta.dirname, source));
