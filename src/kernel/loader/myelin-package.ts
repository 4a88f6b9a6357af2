import { createRequire, registerHooks } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Product } from '../product.js'

export const MYELIN_PACKAGE_NAME = 'myelin'

let isExposed = false

/**
 * Installs a resolve hook so that a plugin can import `myelin/plugin` from anywhere, such as a directory mounted into a container. The
 * hook is only a fallback: if Node finds an installed copy of the package, that copy is used.
 */
export function installMyelinResolveHook({ directory }: Product): void {
  if (isExposed) return
  isExposed = true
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

function isMyelinSpecifier(specifier: string): boolean {
  return specifier === MYELIN_PACKAGE_NAME || specifier.startsWith(`${MYELIN_PACKAGE_NAME}/`)
}

/** Resolves a specifier against the running Myelin package. This works because Node lets a package import itself by name. */
function resolveFromMyelin(specifier: string, directory: string) {
  const file = createRequire(join(directory, 'package.json')).resolve(specifier)
  return { url: pathToFileURL(file).href, shortCircuit: true }
}
