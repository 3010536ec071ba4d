/**
 * The `priors` commands, which export a node's priors as a verifiable pack or in another gateway's format
 * (docs/reference/priors.md, "Packs").
 */
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type CataloguedRound,
  checkPack,
  differenceOf,
  type LatestRound,
  missingRounds,
  type PriorsPack,
  priorsPackSchema,
  type RoundSource,
  type TaskMapping,
  toLitellm,
  toSemanticRouter,
} from '@secagg/client';
import { type OptionsOf } from '@secagg/host';
import { SecaggError, taskSchema } from '@secagg/schema';
import { z } from 'zod';
import {
  type AuditedRound,
  auditFiles,
  auditTranscript,
  publishedResult,
  roundEvidence,
  verifyDecisionProof,
} from '@secagg/protocol';
import { recomputePriors } from '@secagg/priors/internal';
import { command, group } from '../command';
import { readJson, readTree, replaceFile } from '../files';
import { authorityOption, clusterName, readTrustedKey } from '../authority/directory/fleet-lookup';
import { CommandError } from '../output';
import { oneOf, serviceUrl } from '../parse';
import { isUrl } from '../verification/proof-source';
import { withCoordinator, withRouterNode, tokenFile } from '../services';
import { type Verdict, runVerification } from '../verification/verdict';

const FORMATS = ['json', 'litellm-adaptive', 'semantic-router'] as const;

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
      if (out === undefined) output.out(text);
      else if (pack.kind === 'private') writeFileSync(out, `${text}\n`, { mode: 0o600, flag: 'wx' });
      else replaceFile(out, new TextEncoder().encode(`${text}\n`));
    });

/** Fetches a node's priors, and adds the decision proofs that the node still has for their rounds. */
async function fetchPack(url: string, kind: PriorsPack['kind'], token: string | undefined): Promise<PriorsPack> {
  return withRouterNode(url, token, async (node) => {
    const found = await node.priors({ kind });
    if (!found) throw new CommandError('the node has no priors');
    const { pack } = found;
    const rounds: PriorsPack['rounds'] = [];
    for (const round of pack.rounds) {
      const proof = await node.decision(pack.cluster, round.round);
      rounds.push(proof ? { ...round, decision: Buffer.from(proof).toString('base64') } : round);
    }
    return { ...pack, rounds };
  });
}

function readPack(path: string): PriorsPack {
  const pack = priorsPackSchema.safeParse(readJson(path));
  if (pack.success) return pack.data;
  const [{ path: at, message }] = pack.error.issues;
  throw new CommandError(`${path} is not a pack of priors: ${at.join('.') || 'the file'}: ${message}`);
}

const mappingSchema = z.record(taskSchema, z.string().min(1));

function readMapping(path: string | undefined): TaskMapping {
  if (path === undefined) return {};
  const mapping = mappingSchema.safeParse(readJson(path));
  if (!mapping.success)
    throw new CommandError(`${path} is not a valid task mapping: ${mapping.error.issues[0].message}`);
  return mapping.data;
}

/** Formats a pack. `left` lists the omitted priors, grouped by reason. */
function formatPack(
  pack: PriorsPack,
  format: (typeof FORMATS)[number],
  mapping: TaskMapping,
): { readonly text: string; readonly left: ReadonlyMap<string, string> } {
  if (format === 'json') return { text: JSON.stringify(pack, null, 2), left: new Map() };
  const { file, left } =
    format === 'litellm-adaptive' ? toLitellm(pack, mapping) : nestInSignals(toSemanticRouter(pack, mapping));
  const reasons = new Map<string, string[]>();
  for (const { model, task, why } of left) reasons.set(why, [...(reasons.get(why) ?? []), `${model}:${task}`]);
  const shown = (keys: string[]): string =>
    keys.length > 5 ? `${keys.slice(0, 5).join(', ')} and ${keys.length - 5} more` : keys.join(', ');
  return {
    // JSON is valid YAML, and YAML comments keep the provenance with the configuration.
    text: [...provenance(pack).map((line) => `# ${line}`), JSON.stringify(file, null, 2)].join('\n'),
    left: new Map([...reasons].map(([why, keys]) => [why, shown(keys)])),
  };
}

/** Nests the categories where the semantic router expects them in version 0.3 and later. */
const nestInSignals = ({ file, left }: ReturnType<typeof toSemanticRouter>) => ({
  file: { routing: { signals: { domains: file.categories } } },
  left,
});

function provenance({ kind, fleet, cluster, made_at, expires_at, rounds }: PriorsPack): string[] {
  const epsilons = rounds.flatMap(({ epsilon }) => (epsilon === null ? [] : [epsilon]));
  const drawn = rounds.flatMap(({ drawn_epsilon: epsilon }) => epsilon ?? []);
  const span = rounds.length === 0 ? 'none' : `${rounds.length}, ${rounds.at(-1)?.round} to ${rounds[0].round}`;
  return [
    kind === 'private'
      ? "Secagg priors, PRIVATE: includes this gateway's own requests. Do not share."
      : 'Secagg priors, from published rounds only.',
    `fleet ${fleet ?? 'unknown'}, cluster ${cluster}`,
    `rounds ${span}; epsilon of one round at most ${epsilons.length > 0 ? Math.max(...epsilons).toPrecision(4) : 'none'}`,
    ...(drawn.length > 0
      ? [`sampled rounds: epsilon at most ${Math.max(...drawn).toPrecision(4)} for a request that is known to be drawn`]
      : []),
    `made ${made_at}, expires ${expires_at ?? 'now: there is no evidence'}`,
  ];
}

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

const createRoundError = (round: number, what: string): SecaggError =>
  new SecaggError('invalid', `round ${round}: ${what}`, { round });

function checkDecision(key: Uint8Array, pack: PriorsPack, round: RoundSource): void {
  if (round.decision === undefined) throw createRoundError(round.round, 'the pack contains no decision for this round');
  const decided = verifyDecisionProof(key, new Uint8Array(Buffer.from(round.decision, 'base64')));
  const { body } = decided.decision;
  const { deadline_ms: deadlineMs, round_time_ms: beganMs } = decided.verified.config;
  if (decided.round !== round.round || decided.cluster !== pack.cluster || decided.fleet !== pack.fleet)
    throw createRoundError(round.round, 'the decision is for another round, cluster or fleet');
  if (body.kind !== 'ready') throw createRoundError(round.round, 'the round was aborted');
  if (deadlineMs !== Date.parse(round.time))
    throw createRoundError(round.round, "the time in the pack differs from the round's deadline");
  // Compare with the start time, because a full round is published before its deadline.
  if (beganMs > Date.parse(pack.made_at))
    throw createRoundError(round.round, `the round began after the pack was made (${pack.made_at})`);
  const routers = body.groups.reduce((sum, { size }) => sum + size, 0);
  if (routers !== round.participants)
    throw createRoundError(
      round.round,
      `the decision has ${routers} routers, but the pack states ${round.participants}`,
    );
}

const createUncheckedError = (why: string): SecaggError =>
  new SecaggError('invalid', `the numbers were not checked: ${why}`);

type Audit = (round: number) => Promise<AuditedRound>;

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

async function recompute(pack: PriorsPack, audit: Audit): Promise<void> {
  if (pack.priors.some(({ from }) => from === undefined))
    throw createUncheckedError(
      'the pack was made by an older version that computes priors differently; export it again, or pass ' +
        '--rounds-only',
    );
  const rounds: CataloguedRound[] = [];
  for (const source of pack.rounds) {
    const audited = await audit(source.round);
    const evidence = audited.kind === 'opened' ? roundEvidence(audited, publishedResult(audited)) : undefined;
    if (evidence?.cluster !== pack.cluster || evidence.round !== source.round)
      throw createRoundError(source.round, 'the transcript is for another round, or has no usable result');
    if (evidence.isOfUse !== source.of_use || (evidence.epsilon ?? null) !== source.epsilon)
      throw createRoundError(source.round, 'the epsilon or of_use field in the pack differs from the transcript');
    if (source.drawn_epsilon !== evidence.drawnEpsilon)
      throw createRoundError(source.round, 'the drawn_epsilon field in the pack differs from the transcript');
    rounds.push(evidence);
  }
  const priors = recomputePriors(pack, rounds);
  const difference = differenceOf(pack.priors, priors);
  if (difference !== undefined)
    throw new SecaggError('invalid', `${difference} differs from the value recomputed from the rounds`, {
      path: difference,
    });
}

function buildVerdict(pack: PriorsPack, isRoundsOnly: boolean, latest: LatestRound | undefined): Verdict {
  const { kind, fleet, cluster, rounds, priors, options, made_at, expires_at } = pack;
  const [first, last] = [Math.min(...rounds.map(({ round }) => round)), Math.max(...rounds.map(({ round }) => round))];
  const missing = missingRounds(rounds, Math.max(last, latest?.round ?? 0));
  return {
    text: [
      `${isRoundsOnly ? 'ROUNDS VERIFIED, NUMBERS NOT CHECKED:' : 'VERIFIED'} ${kind} priors of cluster ${clusterName(cluster)} (fleet ${fleet})`,
      `  rounds   ${rounds.length}, ${first} to ${last}, each decided by a quorum of its committee`,
      `  missing  ${missing.length === 0 ? 'none' : formatRanges(missing)}: aborted, not kept, or left out`,
      ...(latest ? [`  latest   ${latest.round} (${latest.phase}), according to the coordinator`] : []),
      `  numbers  ${isRoundsOnly ? `NOT checked: the ${priors.length} priors` : `all ${priors.length} priors follow from the transcripts`}`,
      `  options  ${Object.entries(options)
        .map(([name, value]) => `${name} ${value}`)
        .join(', ')}`,
      `  made     ${made_at}, expires ${expires_at}`,
    ].join('\n'),
    json: {
      kind,
      fleet,
      cluster,
      rounds: rounds.map(({ round }) => round),
      missing,
      latest: latest?.round ?? null,
      recomputed: !isRoundsOnly,
      options,
      made_at,
      expires_at,
    },
  };
}

/** Formats ascending numbers as ranges, such as `1, 3 to 5`. */
function formatRanges(numbers: readonly number[]): string {
  const found: [number, number][] = [];
  for (const number of numbers) {
    const at = found.at(-1);
    if (at && at[1] === number - 1) at[1] = number;
    else found.push([number, number]);
  }
  return found.map(([from, to]) => (from === to ? `${from}` : `${from} to ${to}`)).join(', ');
}
