// The tags that BOINC's schedulers and clients exchange. They look like XML, and are read one line or block at a time.

const marks = { "&lt;": "<", "&gt;": ">", "&quot;": '"', "&apos;": "'", "&amp;": "&" };

export const escape = (text) => text.replace(/[&<>]/g, (mark) => ({ "&": "&amp;", "<": "&lt;", ">": "&gt;" })[mark]);

export const all = (text, tag) =>
  [...text.matchAll(new RegExp(`<${tag}(?: [^>]*)?>([^]*?)</${tag}>`, "g"))].map((match) => match[1]);

export const raw = (text, tag) => all(text, tag)[0] ?? "";

export const value = (text, tag) =>
  raw(text, tag)
    .trim()
    .replace(/&\w+;/g, (mark) => marks[mark] ?? mark);

export const element = (tag, content) => `<${tag}>${content}</${tag}>\n`;

export const block = (tag, ...parts) => `<${tag}>\n${parts.join("")}</${tag}>\n`;
