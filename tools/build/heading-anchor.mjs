/** Returns the anchor that GitHub gives a heading. The site and the link check use the same anchors. */
export const toAnchor = (heading) =>
  heading
    .toLowerCase()
    .replace(/[^\p{Letter}\p{Number} _-]/gu, '')
    .replaceAll(' ', '-');
