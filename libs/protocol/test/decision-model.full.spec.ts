/**
 * Exhaustively checks the model of the decision step (docs/design/decision.pml), and confirms that the checker finds
 * each deliberate bug in the model. Requires SPIN and a C compiler.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const model = join(__dirname, '../../../docs/design/decision.pml');
const isThere = ['spin', 'gcc'].every((command) => !spawnSync(command, ['--version']).error);
if (!isThere) console.warn('SPIN or gcc is not installed; skipping the model check of the decision step');

/** Runs SPIN and returns the first error that it finds, or `nothing`. */
function check(options: readonly string[]): string {
  const directory = mkdtempSync(join(tmpdir(), 'decision-model-'));
  const run = (command: string, ...args: string[]): string => {
    const { status, stdout, stderr } = spawnSync(command, args, { cwd: directory, encoding: 'utf8' });
    if (status !== 0) throw new Error(`${command}: ${stdout}${stderr}`);
    return stdout;
  };
  try {
    run('spin', ...options, '-a', model);
    // The optimiser needs more time than it saves, unless the search covers a large committee.
    const optimisation = options.includes('-DMEMBERS=7') ? '-O1' : '-O0';
    run('gcc', optimisation, '-w', '-DSAFETY', '-DNOCLAIM', '-o', 'pan', 'pan.c');
    const found = run(join(directory, 'pan'), '-m100000');
    const isComplete = found.includes('errors: 0') && !/truncated|not completed|max search depth/i.test(found);
    return isComplete ? 'nothing' : (/assertion violated|invalid end state/.exec(found)?.[0] ?? found);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

const [twice, stuck] = ['assertion violated', 'invalid end state'];

(isThere ? describe : describe.skip)('the model of the decision step', () => {
  it.each([
    ['decides only once despite a malicious coordinator and t-1 members', []],
    ['always decides with an honest coordinator despite t-1 malicious members', ['-DLIVE']],
    ['always decides with a 3-of-7 committee', ['-DLIVE', '-DMEMBERS=7', '-DCORRUPT=2']],
    ['decides only once if epochs leave different seats empty', ['-DEMPTY_SEAT']],
    ['always decides with an empty seat', ['-DLIVE', '-DEMPTY_SEAT']],
    [
      'always decides with six of seven seats and one malicious member',
      ['-DLIVE', '-DEMPTY_SEAT', '-DMEMBERS=7', '-DCORRUPT=2'],
    ],
  ])('%s', (_what, options) => expect(check(options)).toBe('nothing'));

  it.each([
    ['a quorum that is too small', ['-DQUORUM=2'], twice],
    [
      'an empty seat in a 2-of-5 committee, whose quorum would shrink',
      ['-DEMPTY_SEAT', '-DMEMBERS=5', '-DCORRUPT=1'],
      twice,
    ],
    ['a second vote', ['-DSECOND_VOTE'], twice],
    ['votes forgotten with their epoch', ['-DFORGETS'], twice],
    ['votes sent before they are durable', ['-DVOLATILE'], twice],
    ['one more candidate than seats (threat model gap 5)', ['-DSPARE=1'], twice],
    ['members that abort after failing to open their boxes', ['-DLIVE', '-DGIVES_UP'], stuck],
    ['members that trust an HTTP error', ['-DLIVE', '-DBELIEVES_ERRORS'], stuck],
    ['a coordinator that stops requesting votes', ['-DLIVE', '-DSTOPS_ASKING'], stuck],
  ])('detects %s', (_what, options, found) => expect(check(options)).toBe(found));
});
