/** The TypeDoc plugin that shares examples between related exports. */

/**
 * Shows an example on the page of every export that it uses, because related exports share one example in the source.
 * @param {import('typedoc').DeclarationReflection[]} exported
 */
function shareExamples(exported) {
  const getComment = (child) => child.signatures?.[0]?.comment ?? child.comment;
  const examples = exported.flatMap((child) => getComment(child)?.getTags('@example') ?? []);
  for (const child of exported) {
    const comment = getComment(child);
    if (!comment || comment.getTag('@example')) continue;
    const imported = new RegExp(`^import [^;]*\\b${child.name}\\b`, 'm');
    const example = examples.find(({ content }) => content.some(({ text }) => imported.test(text)));
    if (example) comment.blockTags.push(example.clone());
  }
}

/** @param {import('typedoc').Application} app */
function load(app) {
  app.converter.on('resolveBegin', ({ project }) => {
    for (const library of project.children) shareExamples(library.children ?? []);
  });
}

module.exports = { load };
