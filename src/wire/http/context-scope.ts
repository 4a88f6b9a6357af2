import { formatList } from '../../kernel/index.js'
import { BadRequest } from './http-routes.js'

/** Checks a change that names no context. Throws unless it affects at most one, or the caller has asked for `all` of them. */
export function checkScope(affected: readonly string[], all: boolean | undefined): void {
  if (affected.length > 1 && all !== true)
    throw new BadRequest(
      `Nothing was changed, because this would affect the contexts ${formatList(affected)}. Name one context, or add --all (all=true over HTTP)`
    )
}
