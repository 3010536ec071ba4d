#!/usr/bin/env node
/** The entry point. It has no static imports, because they would fail on an old Node.js before the version check. */
if (parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(`secagg: Node.js 26 or later is required, but this is ${process.versions.node}\n`);
  process.exitCode = 1;
} else {
  void import('./launch').then(({ launch }) => launch(process.argv.slice(2)));
}
export {};
