import type { InitializeHook, ResolveHook } from 'node:module'
import { isOwn, resolveInOwn } from './own-package.js'

let ownDirectory = ''

/** Receives the package directory. Node 20 runs these hooks on a separate module-loader thread. */
export const initialize: InitializeHook<{ readonly directory: string }> = ({ directory }) => {
  ownDirectory = directory
}

export const resolve: ResolveHook = async (specifier, context, next) => {
  if (!isOwn(specifier)) return next(specifier, context)
  try {
    return await next(specifier, context)
  } catch {
    return resolveInOwn(specifier, ownDirectory)
  }
}
