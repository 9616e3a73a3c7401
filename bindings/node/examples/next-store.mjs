// SPDX-License-Identifier: MIT
// The module from which the routes and server actions of a Next.js application import their store.
import { open } from 'holdfast-locks';

globalThis.holdfastStore ??= open(process.env.HOLDFAST_STORE, { lazy: true });
export const store = await globalThis.holdfastStore;
