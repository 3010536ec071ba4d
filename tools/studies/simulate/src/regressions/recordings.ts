/** Reads recorded uptime and workloads (tools/studies/regressions.md, "Recorded outages and workloads"). */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeTextFile } from '@secagg/host/settings/text-file';
import { parse } from 'csv-parse/sync';
import * as z from 'zod';

const number = z.string().min(1).transform(Number).pipe(z.number().min(0));
const rate = z.union([z.literal('').transform(() => undefined), number.pipe(z.number().max(1))]);
const clientRow = z.object({
  model: z.string().min(1),
  client: z.string(),
  round: number.pipe(z.int().max(10_000)),
  requests: number,
  mean_output_tokens: number,
  sd_output_tokens: number,
});
export type ClientRound = z.infer<typeof clientRow>;

export interface Recordings {
  /** Each model's success rate in each recorded round. Undefined if the model has no reading. */
  readonly uptime: readonly (readonly (number | undefined)[])[];
  /** The clients that are active in at least half of the rounds. */
  readonly clients: readonly (readonly ClientRound[])[];
  readonly clientRounds: number;
}

function readTable<T>(file: string, schema: z.ZodType<T>): T[] {
  const options = { columns: true, delimiter: [',', ';', '\t'], skip_empty_lines: true, trim: true };
  const rows: unknown[] = parse(decodeTextFile(readFileSync(file)), options);
  if (rows.length === 0) throw new Error(`${file} contains no rows`);
  return rows.map((row, index) => {
    const { data, error } = schema.safeParse(row);
    if (error)
      throw new Error(`${file}, row ${index + 1}, column ${error.issues[0].path.join()}: ${error.issues[0].message}`);
    return data;
  });
}

export const readClientRounds = (directory: string): ClientRound[] =>
  readTable(join(directory, 'clients.csv'), clientRow);

export function readRecordings(directory: string): Recordings {
  const rounds = readTable(join(directory, 'uptime.csv'), z.object({ round: number }).catchall(rate));
  rounds.sort((a, b) => a.round - b.round);
  const models = Object.keys(rounds[0]).filter((name) => name !== 'round');
  const byClient = new Map<string, ClientRound[]>();
  let clientRounds = 0;
  for (const row of readClientRounds(directory)) {
    const name = JSON.stringify([row.model, row.client]);
    if (row.requests > 0 && !byClient.get(name)?.push(row)) byClient.set(name, [row]);
    clientRounds = Math.max(clientRounds, row.round + 1);
  }
  const clients = [...byClient.values()].filter((rows) => rows.length >= clientRounds / 2);
  if (clients.length === 0) throw new Error('clients.csv has no client that is active in half of the rounds');
  return { uptime: models.map((model) => rounds.map((row) => row[model])), clients, clientRounds };
}
