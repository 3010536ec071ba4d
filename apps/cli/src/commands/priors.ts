/**
 * The `priors` commands, which export a node's priors as a verifiable pack or in another gateway's format
 * (docs/reference/priors.md, "Packs").
 */
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkPack, type PriorsPack } from '@secagg/client';
import { type OptionsOf } from '@secagg/host';
import { type AuditedRound, auditFiles, auditTranscript } from '@secagg/protocol';
import { command, group } from '../command';
import { readTree, replaceFile } from '../files';
import { authorityOption, readTrustedKey } from '../authority/directory/fleet-lookup';
import { CommandError } from '../output';
import { oneOf, serviceUrl } from '../parse';
import { isUrl } from '../verification/proof-source';
import { withCoordinator, tokenFile } from '../services';
import { runVerification } from '../verification/verdict';
import { FORMATS, fetchPack, readPack, readMapping, formatPack } from '../priors/pack-export';
import {
  createRoundError,
  checkDecision,
  createUncheckedError,
  type Audit,
  recompute,
  buildVerdict,
} from '../priors/pack-verification';

export const priorsCommand = () =>
  group(
    'priors',
    "export and verify a router-node's estimates of model performance",
    exportCommand(),
    verifyOptions().action((file, options) =>
      runVerification([options.roundsOnly ? 'rounds_verified' : 'verified', 'NOT VERIFIED'], async () => {
        const pack = readPack(file);
        const key = readTrustedKey(options.authority);
        checkPack(pack, Date.now(), options.anyOptions);
        for (const round of pack.rounds) checkDecision(key, pack, round);
        if (!options.roundsOnly) await recompute(pack, createAuditor(key, pack, options));
        const { coordinator } = options;
        const latest =
          coordinator === undefined
            ? undefined
            : await withCoordinator(coordinator, options, (client) => client.latestRound(pack.cluster));
        return buildVerdict(pack, options.roundsOnly ?? false, latest);
      }),
    ),
  );

const exportCommand = () =>
  command('export', "export priors as a pack or in another gateway's format; uses only published rounds by default")
    .argument('<url or file>', 'URL of a router-node, or a previously exported pack')
    .option('--format <format>', `output format: ${FORMATS.join(', ')}`, oneOf(...FORMATS), 'json')
    .option(
      '--map <file>',
      `JSON file that maps the fleet's tasks to the gateway's categories, such as { "code": "code_generation" }`,
    )
    .option(
      '--include-own',
      "PRIVATE: include this gateway's own requests, which have no noise; never share the output",
    )
    .option('--out <file>', 'output file; with --include-own, only its owner can read it')
    .addOption(tokenFile())
    .action(async (where, { format, map, includeOwn, out, tokenFile: token }, output) => {
      const kind = includeOwn ? 'private' : 'published';
      const pack = isUrl(where) ? await fetchPack(serviceUrl(where), kind, token) : readPack(where);
      if (pack.kind === 'private' && kind === 'published')
        throw new CommandError(
          `${where} is private because it includes its gateway's own requests; pass --include-own to export it`,
        );
      // A node flags stale priors in each response, but a file's expiry has to be checked here.
      const { expires_at: expires } = pack;
      if (!isUrl(where) && expires !== null && Date.parse(expires) < Date.now())
        throw new CommandError(`the pack has expired (${expires}); export a new one from the router-node`);
      for (const { code, detail } of pack.problems) output.err(`secagg: ${code}: ${detail}`);
      const { text, left } = formatPack(pack, format, readMapping(map));
      if (format === 'litellm-adaptive')
        output.err('secagg: no release of LiteLLM reads evaluation_priors yet; deploy/litellm routes without a file');
      for (const [why, tasks] of left) output.err(`secagg: left out ${tasks}: ${why}`);
      const summary = { file: out, kind: pack.kind, rounds: pack.rounds.length, expires };
      if (out === undefined) return output.isReadable && format === 'json' ? summary : output.out(text);
      if (pack.kind === 'private') writeFileSync(out, `${text}\n`, { mode: 0o600, flag: 'wx' });
      else replaceFile(out, new TextEncoder().encode(`${text}\n`));
      return output.isReadable ? summary : undefined;
    });

/**
 * Verifies a pack of priors using only the authority's key. The decisions in the pack, signed by the coordinator and
 * the committee, prove which rounds took place and how many routers contributed. Posteriors are not signed, so they are
 * recomputed from the rounds' transcripts.
 */
const verifyOptions = () =>
  command(
    'verify',
    "verify a pack's round decisions and recompute its priors from the transcripts; exits with status 0 " +
      'if it is valid, and 1 otherwise',
  )
    .argument('<file>', 'a pack, as written by `priors export --format json`')
    .option(...authorityOption)
    .addOption(tokenFile())
    .option('--coordinator <url>', 'fetch the transcripts from this coordinator', serviceUrl)
    .option(
      '--transcripts <directory>',
      'read the transcripts from this directory, which has one subdirectory per round',
    )
    .option('--rounds-only', 'verify only the round decisions, leaving the priors unchecked')
    .option('--any-options', "accept non-default options chosen by the pack's author");

/** Returns a function that loads and audits a round's transcript from the selected source. */
function createAuditor(
  key: Uint8Array,
  { kind, cluster }: PriorsPack,
  { coordinator, transcripts, ...credentials }: OptionsOf<typeof verifyOptions>,
): Audit {
  if (kind === 'private')
    throw createUncheckedError(
      "private priors include the gateway's own requests and cannot be recomputed; pass --rounds-only",
    );
  if (coordinator !== undefined)
    return (round) =>
      withCoordinator(coordinator, credentials, async (client) =>
        auditTranscript(key, await client.transcript(cluster, round)),
      );
  if (transcripts === undefined)
    throw createUncheckedError(
      'signatures cover only the rounds; pass --coordinator or --transcripts to recompute the priors, or ' +
        '--rounds-only',
    );
  const found = new Map<number, AuditedRound>();
  for (const name of readdirSync(transcripts)) {
    const { audited } = auditFiles(readTree(join(transcripts, name)), key);
    if (audited.round.config.cluster === cluster) found.set(audited.round.config.round, audited);
  }
  return async (round) => {
    const audited = found.get(round);
    if (!audited) throw createRoundError(round, 'its transcript is not in the directory');
    return audited;
  };
}
