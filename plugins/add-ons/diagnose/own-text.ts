import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { readProduct } from '../../../src/kernel/index.js'

/** The directories of the bundle that have the server's code. */
const CODE_DIRECTORIES = ['src', 'plugins']
const QUOTES = ['"', "'", '`']
const BEGINNING_LENGTH_MAX = 200

/**
 * Tells Myelin's own words from text that came from outside: a text is Myelin's own only if its code spells it out. This needs no list, and
 * holds for whatever a later change, a plugin or an earlier release has written.
 */
export class OwnText {
  readonly #constants = new Set<string>()
  /** The parts of template literals before their first placeholder. */
  readonly #beginnings = new Set<string>()

  constructor() {
    for (const name of CODE_DIRECTORIES) {
      const directory = join(readProduct().directory, 'dist/bundle', name)
      for (const file of readdirSync(directory, { recursive: true, encoding: 'utf8' }))
        if (file.endsWith('.js')) this.#add(readFileSync(join(directory, file), 'utf8'))
    }
  }

  has(text: string): boolean {
    return this.#constants.has(text)
  }

  /** Returns the part of a text that precedes its first inserted value. It is empty if the text is unknown. */
  beginningOf(text: string): string {
    let beginning = text.slice(0, BEGINNING_LENGTH_MAX)
    while (beginning !== '' && !this.#beginnings.has(beginning)) beginning = beginning.slice(0, -1)
    return beginning
  }

  /** The bundler picks the quotes that a literal does not contain. The code between two literals is added as well, which does no harm. */
  #add(code: string): void {
    for (const fragment of QUOTES.flatMap(quote => code.split(quote))) {
      const end = fragment.indexOf('${')
      if (end < 0) this.#constants.add(fragment)
      else this.#beginnings.add(fragment.slice(0, end))
    }
  }
}
