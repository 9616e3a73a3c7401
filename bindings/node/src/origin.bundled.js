// SPDX-License-Identifier: MIT
/** Takes the place of origin.ts in dist/esm, which only bundlers read. CommonJS cannot contain `import.meta`. */
/* global __dirname, __filename, __non_webpack_require__, __webpack_require__ */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

// Turbopack copies the files at these paths into the standalone output of Next.js.
if (typeof __dirname === 'string') {
  join(__dirname, '../../package.json');
  join(__dirname, '../bin/holdfast');
  join(__dirname, `../../../holdfast-locks-${process.platform}-${process.arch}/holdfast`);
  join(__dirname, '../../../holdfast-locks-win32-x64/holdfast.exe');
}

export function ownFile() {
  try {
    // Turbopack invents a __filename, whereas webpack fixes import.meta.url at the time of the build.
    if (typeof __webpack_require__ !== 'function') return fileURLToPath(import.meta.url);
    // With webpack, Next.js reads only the finished bundle. This call stays in it, and leads to the paths of origin.ts.
    return __non_webpack_require__.resolve('holdfast-locks');
  } catch {
    return typeof __filename === 'string' ? __filename : undefined;
  }
}
