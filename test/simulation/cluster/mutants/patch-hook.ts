import type { InitializeHook, LoadHook } from 'node:module'

/** One edit of the compiled product. */
export interface Patch {
  /** From the root of the repository, without extension. */
  readonly file: string
  /** Occurs exactly once in the compiled file. Keep it within one line, because the compiler decides where lines break. */
  readonly find: string
  readonly replace: string
}

let patches: readonly Patch[] = []

export const initialize: InitializeHook<readonly Patch[]> = data => {
  patches = data
}

/** A module loader hook that patches the product in memory, so that the product needs no switches for tests. */
export const load: LoadHook = async (url, context, nextLoad) => {
  const loaded = await nextLoad(url, context)
  const own = patches.filter(({ file }) => url.endsWith(`/dist/${file}.js`))
  return own.length === 0 ? loaded : { ...loaded, source: own.reduce(applyPatch, String(loaded.source)) }
}

/** Throws unless the patch fits exactly once. */
export function applyPatch(code: string, { file, find, replace }: Patch): string {
  const parts = code.split(find)
  if (parts.length !== 2)
    throw new Error(`"${find}" occurs ${parts.length - 1} times in ${file}: update the mutant`)
  return parts.join(replace)
}
