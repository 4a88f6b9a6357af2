import module, { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Product } from '../product.js'

export const OWN_PACKAGE_NAME = 'myelin'

type Resolve = (
  specifier: string,
  context: object,
  next: (specifier: string, context: object) => unknown
) => unknown

/** Exists since Node 22.15, and there also works for `require`. */
type RegisterHooks = (hooks: { readonly resolve: Resolve }) => void

let isOffered = false

/**
 * Lets plugins import `myelin/plugin` from places where Node finds no copy of this package, such as a folder mounted into a
 * container. If Node finds a copy, that copy is used.
 */
export function offerOwnPackage({ directory }: Product): void {
  if (isOffered) return
  isOffered = true
  const registerHooks = (module as unknown as { registerHooks?: RegisterHooks }).registerHooks
  if (registerHooks === undefined) {
    module.register('./own-package-hooks.js', { parentURL: import.meta.url, data: { directory } })
    return
  }
  registerHooks({
    resolve(specifier, context, next) {
      if (!isOwn(specifier)) return next(specifier, context)
      try {
        return next(specifier, context)
      } catch {
        return resolveInOwn(specifier, directory)
      }
    }
  })
}

export function isOwn(specifier: string): boolean {
  return specifier === OWN_PACKAGE_NAME || specifier.startsWith(`${OWN_PACKAGE_NAME}/`)
}

/** Resolves from within this package, because a package may import itself by name. */
export function resolveInOwn(specifier: string, directory: string) {
  const file = createRequire(join(directory, 'package.json')).resolve(specifier)
  return { url: pathToFileURL(file).href, shortCircuit: true }
}
