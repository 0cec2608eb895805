import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  {
    // The second pattern matches a script without an extension.
    files: ["**/*.{js,mjs,cjs}", "**/!(*.*)"],
    languageOptions: { globals: { ...globals.browser, ...globals.node } },
  },
];
