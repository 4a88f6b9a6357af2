import { ADDRESS_FORMS, parseAddress } from '../address.js'
import type { PropertyIndex } from './property-index.js'
import type { SetProperty } from './resolved-values.js'

/** Prose, which may well mention a property. */
const DESCRIPTION = 'info.app.description'
const FIRST_NODE = 'axoniq.axonserver.autocluster.first'
const KEY_CHARACTERS_MAX = 120
/** A value is searched up to this many equal signs. */
const ASSIGNMENTS_MAX = 8

/** Problems that the type of a value does not show: the next property has run into it, or it should be an address and is none. */
export function* mistypedValues(set: Iterable<SetProperty>, index: PropertyIndex): Generator<string> {
  for (const { match, value, where, secret } of set) {
    const text = [value].flat().join(',')
    const swallowed = match.name === DESCRIPTION ? undefined : propertyIn(text, index)
    if (swallowed !== undefined) {
      yield `${swallowed} has run into the value of ${match.name} (${where}). Put each property on a line of its own.`
    } else if (match.name === FIRST_NODE && text !== '' && parseAddress(text) === undefined) {
      const shown = secret ? 'a value that is not shown' : JSON.stringify(text)
      yield `${match.name} is ${shown} (${where}); expected ${ADDRESS_FORMS}.`
    }
  }
}

/** The first property that the text assigns. Nothing marks where its name begins, so each place is tried. */
function propertyIn(text: string, index: PropertyIndex): string | undefined {
  for (const before of text.split('=', ASSIGNMENTS_MAX + 1).slice(0, -1)) {
    const [word = ''] = /[\w.[\]-]*$/.exec(before.trimEnd().slice(-KEY_CHARACTERS_MAX)) ?? []
    for (let key = word; /[._]/.test(key); key = key.slice(1)) {
      const match = index.findEnvironment(key)
      if (match !== undefined) return match.property.name
    }
  }
  return undefined
}
