/** Gives a proxy keys, teams and users in PostgreSQL. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import { litellmProgram } from '@secagg/sandbox/litellm';
import { type LitellmRig } from './litellm-rig';

const postgres = litellmProgram === undefined ? undefined : TestPostgres.start();
if (!postgres) process.stderr.write('SKIPPED: the tests with keys need LiteLLM and PostgreSQL\n');
export const describeWithAccounts = postgres ? describe : describe.skip;

/** Registers the hooks that store the rows, which are given by table and id. The key `name` is sent as `sk-name`. */
export function loadAccounts(rig: LitellmRig, accounts: Record<string, Record<string, object>>): void {
  beforeAll(async () => {
    const content = JSON.stringify({ url: postgres?.createDatabase(), accounts });
    const { status, text } = await rig.chat({
      model: 'small',
      user: 'load-keys',
      messages: [{ role: 'user', content }],
    });
    if (status !== 200) throw new Error(`could not load the accounts: ${text}`);
  });
  afterAll(() => postgres?.stop());
}
