/**
 * The site uses the repository's Markdown files unchanged, so links work in both places. A dead link fails the build.
 */
import { defineConfig } from 'vitepress';
import { toAnchor } from '../../heading-anchor.mjs';
import { createSidebar, readText } from './pages.mts';
import { renderSteps } from './sequence-diagram.mts';

/** TypeDoc generates these pages. The `target` makes the link bypass VitePress's client-side router. */
const libraryReference = { text: 'Library reference', link: '/reference/index.html', target: '_self' };

export default defineConfig({
  title: 'Secagg',
  description: JSON.parse(readText('package.json')).description,
  srcDir: 'pages',
  outDir: '../../../dist/docs',
  cacheDir: 'node_modules/.cache/vitepress',
  cleanUrls: false,
  markdown: {
    // Do not parse text such as `<hash>` as an HTML element.
    html: false,
    // Do not parse text such as `{a, b}` at the end of a line or table cell as HTML attributes.
    attrs: { disable: true },
    anchor: { slugify: toAnchor },
    config(markdown) {
      markdown.core.ruler.before('normalize', 'comments', (state) => {
        state.src = state.src.replace(/^<!--.*-->$/gm, '');
      });
      const fence = markdown.renderer.rules.fence;
      markdown.renderer.rules.fence = (tokens, index, ...rest) =>
        tokens[index].info === 'mermaid' ? renderSteps(tokens[index].content) : (fence?.(tokens, index, ...rest) ?? '');
    },
  },
  themeConfig: {
    search: { provider: 'local' },
    outline: [2, 3],
    sidebar: [...createSidebar(), libraryReference],
  },
});
