import type { InitializeHook, LoadHook } from 'node:module'

/** A text replacement in the compiled production code. */
export interface Patch {
  /** Path of the source file relative to the repository root, without its extension. */
  readonly file: string
  /** Text that occurs exactly once in the compiled file. Keep it within one line, because the compiler decides where lines break. */
  readonly find: string
  readonly replace: string
}

let patches: readonly Patch[] = []

export const initialize: InitializeHook<readonly Patch[]> = data => {
  patches = data
}

/** A module loader hook that applies the patches in memory, so that the production code needs no test switches. */
export const load: LoadHook = async (url, context, nextLoad) => {
  const loaded = await nextLoad(url, context)
  const own = patches.filter(({ file }) => url.endsWith(`/dist/${file}.js`))
  return own.length === 0 ? loaded : { ...loaded, source: own.reduce(applyPatch, String(loaded.source)) }
}

/** Returns the patched code. Throws unless the patch matches exactly once. */
export function applyPatch(code: string, { file, find, replace }: Patch): string {
  const fragments = code.split(find)
  if (fragments.length !== 2)
    throw new Error(`"${find}" occurs ${fragments.length - 1} times in ${file}: update the mutant`)
  return fragments.join(replace)
}
