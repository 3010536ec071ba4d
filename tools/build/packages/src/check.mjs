/** Checks a tarball with publint and "Are the types wrong?". */
import { readFileSync } from 'node:fs';
import { checkPackage, createPackageFromTarballData } from '@arethetypeswrong/core';
import { publint } from 'publint';
import { formatMessage } from 'publint/utils';

/** @returns one message per problem */
export async function checkTarball(tarball) {
  const data = new Uint8Array(readFileSync(tarball));
  const { messages, pkg } = await publint({ pack: { tarball: data.buffer } });
  // Ignore USE_TYPE for programs, which declare `"type": "module"` in their own directories. Setting the type at the
  // top level would also affect the sources, which esbuild would then treat as CommonJS and fail to tree-shake.
  const reported = messages.filter(({ code }) => code !== 'USE_TYPE' || !pkg.bin);
  const { types, problems = [] } = await checkPackage(createPackageFromTarballData(data), {
    // Applications only resolve the command's path, to start it as a process.
    excludeEntrypoints: [/internal-/, /cli\/main/],
  });
  return [
    ...reported.map((message) => `publint: ${formatMessage(message, pkg, { color: false })}`),
    ...problems.map((problem) => `types: ${JSON.stringify(problem)}`),
    // Only programs may lack types. A library without any would otherwise pass unnoticed.
    ...(types || pkg.bin ? [] : ['types: the package has no type declarations']),
  ];
}
