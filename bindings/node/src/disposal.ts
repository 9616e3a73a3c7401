// SPDX-License-Identifier: MIT
/** Values for `using`. The compiler rewrites that keyword, so a bundler need not know it. */

export function atExit(undo: () => unknown): Disposable {
  return { [Symbol.dispose]: undo };
}

/** Keeps a member in a set until the block ends. */
export function asMember<T>(set: { add(member: T): unknown; delete(member: T): unknown }, member: T): Disposable {
  set.add(member);
  return atExit(() => set.delete(member));
}
