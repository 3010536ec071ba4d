/**
 * The site uses the repository's Markdown files unchanged, so links work in both places. A dead link fails the build.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitepress';
import { renderSteps } from './sequence-diagram.mts';

const root = fileURLToPath(new URL('../../../..', import.meta.url));
const records = readdirSync(`${root}/docs/design/adr`).filter((name) => name !== 'README.md');
const decisions = ['README.md', ...records.sort()];
const libraries = readdirSync(`${root}/libs`)
  .map((name) => `libs/${name}/README`)
  .filter((path) => existsSync(`${root}/${path}.md`));

const readTitle = (path: string): string => /^# (.*)$/m.exec(readFileSync(`${root}/${path}.md`, 'utf8'))?.[1] ?? path;
/** Page titles by file name. */
const titles = new Map(
  ['.', 'docs/guide', 'docs/reference', 'docs/design'].flatMap((directory) =>
    readdirSync(`${root}/${directory}`)
      .filter((name) => name.endsWith('.md'))
      .map((name) => [name, readTitle(`${directory}/${name.slice(0, -'.md'.length)}`)] as const),
  ),
);
const page = (path: string, text = readTitle(path)) => ({ text, link: `/${path}` });
const group = (text: string, ...pages: (string | ReturnType<typeof page>)[]) => ({
  text,
  collapsed: false,
  items: pages.map((item) => (typeof item === 'string' ? page(item) : item)),
});

/** TypeDoc generates these pages. The `target` makes the link bypass VitePress's client-side router. */
const libraryReference = { text: 'Library reference', link: '/reference/index.html', target: '_self' };

export default defineConfig({
  title: 'Secagg',
  description:
    'LLM gateways learn which model works best for each task, using secure aggregation and differential privacy',
  srcDir: 'pages',
  outDir: '../../../dist/docs',
  cacheDir: 'node_modules/.cache/vitepress',
  rewrites: { 'README.md': 'index.md' },
  cleanUrls: false,
  markdown: {
    // Do not parse text such as `<hash>` as an HTML element.
    html: false,
    // Do not parse text such as `{a, b}` at the end of a line or table cell as HTML attributes.
    attrs: { disable: true },
    config(markdown) {
      markdown.core.ruler.before('normalize', 'comments', (state) => {
        state.src = state.src.replace(/^<!--.*-->$/gm, '');
      });
      // If a link's text is a file name, show the page title instead.
      markdown.core.ruler.push('titles', (state) => {
        for (const { children } of state.tokens)
          children?.forEach((token, index) => {
            if (token.type !== 'text' || children[index - 1]?.type !== 'link_open') return;
            token.content = titles.get(token.content.slice(token.content.lastIndexOf('/') + 1)) ?? token.content;
          });
      });
      const fence = markdown.renderer.rules.fence;
      markdown.renderer.rules.fence = (tokens, index, ...rest) =>
        tokens[index].info === 'mermaid' ? renderSteps(tokens[index].content) : (fence?.(tokens, index, ...rest) ?? '');
    },
  },
  themeConfig: {
    search: { provider: 'local' },
    outline: [2, 3],
    sidebar: [
      group(
        'Overview',
        { text: 'Secagg', link: '/' },
        'docs/design/concepts',
        'docs/design/value',
        'docs/design/comparison',
      ),
      group(
        'Join a fleet',
        'docs/guide/join-a-fleet',
        'docs/reference/compare',
        'docs/reference/litellm',
        'docs/reference/connect-your-router',
        'docs/reference/configuration',
        'docs/reference/routing',
        'docs/reference/spending',
        'docs/reference/troubleshooting',
      ),
      group(
        'Run a fleet',
        'docs/reference/fleet',
        'docs/reference/deploy',
        ...['rounds', 'storage', 'monitoring'].map((name) => `docs/reference/${name}`),
        'docs/reference/alerts',
        'docs/reference/malicious-routers',
        'docs/design/scaling',
        'docs/reference/cohorts',
        'docs/reference/cli',
      ),
      group(
        'Use the libraries',
        'examples/README',
        'docs/reference/embedding',
        'docs/reference/vectors',
        'docs/reference/api',
        'docs/reference/priors',
        ...libraries,
        libraryReference,
      ),
      group(
        'Review the design',
        'docs/reference/privacy',
        'docs/design/threat-model',
        'docs/design/protocol',
        'docs/design/privacy-analysis',
        'docs/design/verified-inputs',
        'docs/design/rlwe',
        'SECURITY',
      ),
      group('Contribute', 'CONTRIBUTING', 'docs/design/architecture', 'CHANGELOG'),
      {
        text: 'Decisions',
        collapsed: true,
        items: decisions.map((name) => page(`docs/design/adr/${name.replace('.md', '')}`)),
      },
    ],
  },
});
