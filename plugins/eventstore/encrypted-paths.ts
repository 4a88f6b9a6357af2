import { type Segment, visit } from 'jsonc-parser'
import type { InterceptedMessage } from '../../src/wire/index.js'

/** In the stored format of ADR 44, this metadata entry holds the marker that each encrypted field starts with. */
const MARKER_KEY = 'myelin.encryption'
/** Bounds the length of one payload's paths, counting repetitions. Each repeats its parents' names, so they can far outgrow the payload. */
const PATHS_LENGTH_MAX = 512 * 1024

/**
 * Returns the distinct paths of the encrypted fields of a stored event or snapshot, in the syntax of the property `fields`. It reads only
 * the stored bytes, because that property may have changed since. If there are such fields but they cannot be listed, for example because
 * another plugin has compressed the payload, the only path is `$`.
 */
export function encryptedPaths(stored: Pick<InterceptedMessage, 'metaData' | 'payload'>): string[] {
  const marker = stored.metaData.get(MARKER_KEY)
  if (marker === undefined) return []
  const paths = new Set<string>()
  let length = 0
  try {
    visit(stored.payload.data.toString(), {
      onLiteralValue(value, _offset, _length, _line, _column, segments) {
        if (typeof value !== 'string' || !value.startsWith(marker)) return
        const path = `$${segments().map(formatStep).join('')}`
        length += path.length
        if (length > PATHS_LENGTH_MAX) throw new RangeError('The paths are too long')
        paths.add(path)
      },
      onError() {
        throw new SyntaxError('The payload is not JSON')
      }
    })
  } catch {
    paths.clear()
  }
  return paths.size > 0 ? [...paths] : ['$']
}

/** Only a wildcard selects an element of an array, or a member whose name a path cannot spell. */
function formatStep(segment: Segment): string {
  return typeof segment === 'string' && /^[^.[\]:*\s]+$/.test(segment) ? `.${segment}` : '[*]'
}
