/** The `total` command, which verifies a parent's totals by recomputing them from each round's proof. */
import { ParentClient } from '@secagg/client';
import { checkTotal, openTotal } from '@secagg/protocol';
import { SecaggError, type Total } from '@secagg/schema';
import { InvalidArgumentError } from 'commander';
import { command } from '../command';
import { readAuthorityKey } from '../authority/directory/fleet-directory';
import { publicKey, serviceUrl, time, parseText } from '../parse';
import { readToken, tokenFile, withClient } from '../services';
import { type Verdict, runVerification } from '../verification/verdict';

export const totalCommand = () =>
  command(
    'total',
    "verify a parent's totals against its cohorts' authority keys; exits with status 0 if they are " +
      'correct, and 1 otherwise',
  )
    .argument('<url>', 'URL of the parent', serviceUrl)
    .requiredOption('--parent-key <hex>', 'public key of the parent', publicKey)
    .requiredOption(
      '--authority <fleet=file...>',
      'authority.pub of each cohort; these are the only trusted inputs',
      authority,
    )
    .option('--after <time>', 'only totals after this time', time, 0)
    .option(
      '--without <fleet>',
      "verify the totals served to this fleet's router-nodes, which exclude the fleet's own rounds",
    )
    .addOption(tokenFile())
    .action((url, { parentKey, authority: keys, after, without, tokenFile: file }) =>
      runVerification(['verified', 'NOT VERIFIED'], () =>
        withClient(
          new ParentClient({ url, token: file === undefined ? undefined : readToken(file) }),
          async (client) => {
            const found: Total[] = [];
            const counted = new Set<string>();
            const getAuthorityKey = (fleet: string): Uint8Array => {
              const key = keys.get(fleet);
              if (!key)
                throw new SecaggError('unknown_party', `no --authority was given for ${fleet}`, { party: fleet });
              return key;
            };
            for (;;) {
              const signed = await client.total({ after: found.at(-1)?.closed_ms ?? after, without });
              if (!signed) return buildVerdict(found);
              const total = openTotal(parentKey, signed);
              const proofs = [];
              for (const round of total.rounds) {
                const name = `round ${round.round} of ${round.fleet}, cluster ${round.cluster}`;
                if (counted.has(name))
                  throw new SecaggError('duplicate', `${name}, is in two totals`, { round: round.round });
                counted.add(name);
                proofs.push(await client.cohortRound(round));
              }
              checkTotal(total, proofs, getAuthorityKey);
              found.push(total);
            }
          },
        ),
      ),
    );

function buildVerdict(totals: readonly Total[]): Verdict {
  if (totals.length === 0) throw new SecaggError('not_found', 'the parent has no matching total');
  const shown = totals.map(({ closed_ms, rounds }) => ({
    time: new Date(closed_ms).toISOString(),
    rounds: rounds.map(({ fleet, round, participants }) => ({ fleet, round, participants })),
  }));
  const lines = shown.map(
    ({ time, rounds }) => `  ${time}  ${rounds.map(({ fleet, round }) => `${fleet} ${round}`).join(', ')}`,
  );
  return {
    text: [`VERIFIED ${totals.length} totals of ${totals[0].parent}`, ...lines].join('\n'),
    json: { totals: shown },
  };
}

function authority(text: string, before: ReadonlyMap<string, Uint8Array> = new Map()): Map<string, Uint8Array> {
  const at = text.indexOf('=');
  if (at < 1) throw new InvalidArgumentError('It must have the form <fleet>=<authority.pub file>.');
  return new Map([...before, [text.slice(0, at), readAuthorityKey(parseText(text.slice(at + 1)))]]);
}
