import module, { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Product } from '../product.js'

export const MYELIN_PACKAGE_NAME = 'myelin'

type Resolve = (
  specifier: string,
  context: object,
  next: (specifier: string, context: object) => unknown
) => unknown

/** `module.registerHooks`, available since Node 22.15. Unlike `module.register`, it also applies to `require`. */
type RegisterHooks = (hooks: { readonly resolve: Resolve }) => void

let isExposed = false

/**
 * Installs a resolve hook so that a plugin can import `myelin/plugin` from anywhere, such as a directory mounted into a container. The
 * hook is only a fallback: if Node finds an installed copy of the package, that copy is used.
 */
export function installMyelinResolveHook({ directory }: Product): void {
  if (isExposed) return
  isExposed = true
  const registerHooks = (module as unknown as { registerHooks?: RegisterHooks }).registerHooks
  if (registerHooks === undefined) {
    module.register('./myelin-package-hooks.js', { parentURL: import.meta.url, data: { directory } })
    return
  }
  registerHooks({
    resolve(specifier, context, next) {
      if (!isMyelinSpecifier(specifier)) return next(specifier, context)
      try {
        return next(specifier, context)
      } catch {
        return resolveFromMyelin(specifier, directory)
      }
    }
  })
}

export function isMyelinSpecifier(specifier: string): boolean {
  return specifier === MYELIN_PACKAGE_NAME || specifier.startsWith(`${MYELIN_PACKAGE_NAME}/`)
}

/** Resolves a specifier against the running Myelin package. This works because Node lets a package import itself by name. */
export function resolveFromMyelin(specifier: string, directory: string) {
  const file = createRequire(join(directory, 'package.json')).resolve(specifier)
  return { url: pathToFileURL(file).href, shortCircuit: true }
}
