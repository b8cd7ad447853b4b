// SPDX-License-Identifier: MIT OR Apache-2.0
// JSON that can be shown again as the server wrote it. JSON.parse would turn 2.0 into 2, round large integers, and move
// the keys that are numbers to the front.

const sources = new WeakMap();

// A string, a number or a word, or one character of punctuation.
const jsonToken = /"[^"\\]*(?:\\.[^"\\]*)*"|[\w.+-]+|\S/g;

// The text of an object or array that parseJson has made.
export const sourceOf = (value) => sources.get(value) ?? JSON.stringify(value);

function scalarOf(token) {
  if (token[0] === '"' && !token.includes("\\")) return token.slice(1, -1);
  const value = JSON.parse(token);
  return Number.isInteger(value) && !Number.isSafeInteger(value) ? JSON.rawJSON(token) : value;
}

// An integer that a double cannot hold becomes raw JSON.
export function parseJson(text) {
  const tokens = new RegExp(jsonToken);
  const next = () => {
    const token = tokens.exec(text)?.[0];
    if (token === undefined) throw new SyntaxError("The server's answer is incomplete.");
    return token;
  };
  const read = (first) => {
    if (first !== "[" && first !== "{") return scalarOf(first);
    const begin = tokens.lastIndex - 1;
    const entries = [];
    for (let token = next(); token !== "]" && token !== "}"; token = next()) {
      if (token === ",") continue;
      if (first === "[") {
        entries.push(read(token));
      } else {
        next(); // the colon
        entries.push([scalarOf(token), read(next())]);
      }
    }
    const value = first === "[" ? entries : Object.fromEntries(entries);
    sources.set(value, text.slice(begin, tokens.lastIndex));
    return value;
  };
  return read(next());
}

// The same JSON with two blanks per level.
export function indented(text) {
  let out = "", depth = 0, previous = "";
  for (const [token] of text.matchAll(jsonToken)) {
    const opened = previous === "{" || previous === "[", closes = token === "}" || token === "]";
    depth += opened - closes;
    if (opened !== closes || previous === ",") out += `\n${"  ".repeat(depth)}`;
    out += token === ":" ? ": " : token;
    previous = token;
  }
  return out;
}
