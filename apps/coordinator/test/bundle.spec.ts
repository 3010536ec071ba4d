import { join } from 'node:path';
import { build } from 'esbuild';

it('bundles no routing code', async () => {
  const { metafile } = await build({
    absWorkingDir: join(__dirname, '../../..'),
    entryPoints: ['apps/coordinator/src/main.ts', 'apps/coordinator/src/service.ts'],
    bundle: true,
    splitting: true,
    write: false,
    metafile: true,
    outdir: 'dist',
    platform: 'node',
    format: 'esm',
    packages: 'external',
    tsconfig: 'tsconfig.base.json',
  });
  const files = Object.values(metafile.outputs).flatMap(({ inputs }) => Object.keys(inputs));
  expect(files).toContain('libs/internal/coordinator-api/src/coordinator/replies.ts');
  expect(files.filter((file) => /^libs\/(routing|features|priors\/src\/(rank|trial))/.test(file))).toEqual([]);
});
