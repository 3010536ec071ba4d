/** Checks the build steps of the Dockerfile without building an image. */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { DockerfileParser } from 'dockerfile-ast';
import { readDeployText, workspace } from './files';

const dockerfile = DockerfileParser.parse(readDeployText('docker/Dockerfile'));
/** The scripts of the root package that `npm ci` runs. */
const INSTALL_SCRIPTS = ['preinstall', 'install', 'postinstall', 'prepublish', 'preprepare', 'prepare', 'postprepare'];

const directory = mkdtempSync(join(tmpdir(), 'secagg-dockerfile-'));
afterAll(() => rmSync(directory, { recursive: true }));

/** Replays the COPY instructions that precede the first `npm ci`. */
function copyInstallFiles(): void {
  const instructions = dockerfile.getInstructions();
  const install = instructions.findIndex((instruction) => instruction.getArgumentsContent()?.startsWith('npm ci'));
  expect(install).toBeGreaterThan(0);
  for (const copy of instructions.slice(0, install).filter((instruction) => instruction.getKeyword() === 'COPY')) {
    const paths = copy.getArguments().map((argument) => argument.getValue());
    const target = paths[paths.length - 1];
    for (const source of paths.slice(0, -1).map((path) => join(workspace, path))) {
      const name = target.endsWith('/') && statSync(source).isFile() ? basename(source) : '';
      cpSync(source, join(directory, target, name), { recursive: true });
    }
  }
}

it('copies everything that the install scripts need before npm ci', () => {
  copyInstallFiles();
  expect(existsSync(join(directory, 'package-lock.json'))).toBe(true);
  const { scripts } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as {
    scripts: Record<string, string>;
  };
  for (const name of INSTALL_SCRIPTS.filter((name) => name in scripts)) {
    const { status, stderr } = spawnSync(scripts[name], {
      shell: true,
      cwd: directory,
      env: { PATH: process.env.PATH },
      encoding: 'utf8',
    });
    expect({ name, status, stderr }).toEqual({ name, status: 0, stderr: '' });
  }
});

it('derives every stage from the BASE_IMAGE argument', () => {
  const stages = dockerfile.getFROMs().map((from) => from.getBuildStage());
  const bases = dockerfile.getFROMs().map((from) => from.getArguments()[0].getValue());
  expect(new Set(bases.filter((base) => !stages.includes(base)))).toEqual(new Set(['${BASE_IMAGE}']));
});
