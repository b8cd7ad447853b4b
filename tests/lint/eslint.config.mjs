// SPDX-License-Identifier: MIT OR Apache-2.0
import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  // Tests run in Node.js and pass functions to the browser.
  { languageOptions: { globals: { ...globals.browser, ...globals.node } } },
];
