import type { InitializeHook, ResolveHook } from 'node:module'
import { isMyelinSpecifier, resolveFromMyelin } from './myelin-package.js'

let myelinDirectory = ''

/** Receives the package directory. Node 20 runs these hooks on a separate module-loader thread. */
export const initialize: InitializeHook<{ readonly directory: string }> = ({ directory }) => {
  myelinDirectory = directory
}

export const resolve: ResolveHook = async (specifier, context, next) => {
  if (!isMyelinSpecifier(specifier)) return next(specifier, context)
  try {
    return await next(specifier, context)
  } catch {
    return resolveFromMyelin(specifier, myelinDirectory)
  }
}
