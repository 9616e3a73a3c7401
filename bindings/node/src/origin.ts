// SPDX-License-Identifier: MIT
/** Where this package's code is. In the build for bundlers, origin.bundled.js takes the place of this module. */
import { join } from 'node:path';

// Tools that copy only the files that a program needs, as for Next.js or a serverless function, find the agent by
// reading these paths. They understand no path that is put together at run time.
if (typeof __dirname === 'string') {
  join(__dirname, 'bin/holdfast');
  join(__dirname, '../../holdfast-locks-linux-x64/holdfast');
  join(__dirname, '../../holdfast-locks-linux-arm64/holdfast');
  join(__dirname, '../../holdfast-locks-darwin-x64/holdfast');
  join(__dirname, '../../holdfast-locks-darwin-arm64/holdfast');
  join(__dirname, '../../holdfast-locks-win32-x64/holdfast.exe');
}

/** Gives this module's file, or that of the bundle that contains it. */
export function ownFile(): string | undefined {
  return typeof __filename === 'string' ? __filename : undefined;
}
