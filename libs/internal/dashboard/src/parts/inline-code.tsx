/** Renders the sentences of a service, which puts backticks around settings and commands. */
import { type ComponentChildren } from 'preact';

/** A single backtick, or one inside a word, belongs to a user's text, such as a model's name. */
const CODE_SPAN = /\B`([^`\s](?:[^`]*[^`\s])?)`\B/;

/** Formats text between backticks as code. It interprets no other markup. */
export const renderInlineCode = (text: string): ComponentChildren =>
  text.split(CODE_SPAN).map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : renderDates(part)));

/** Prevents a line break inside a date such as "2026-12-30 18:00 UTC". */
const renderDates = (text: string): ComponentChildren =>
  text.split(/(\d{4}-\d\d-\d\d(?: \d\d:\d\d UTC)?)/).map((part, i) =>
    i % 2 === 1 ? (
      <span key={i} class="date">
        {part}
      </span>
    ) : (
      part
    ),
  );
