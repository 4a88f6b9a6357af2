import type * as Yaml from 'yaml'
import { reasonOf } from '../../../kernel/index.js'

interface Source {
  readonly file: string
  readonly yaml: Pick<typeof Yaml, 'isAlias' | 'isMap' | 'isNode' | 'isScalar' | 'isSeq'>
  readonly document: Yaml.Document
  readonly lines: Yaml.LineCounter
}

/** A value in a YAML file, which may be absent. It knows its line and key, so that every mistake can name them. */
export class TemplateValue {
  readonly #node: unknown

  private constructor(
    private readonly source: Source,
    node: unknown,
    private readonly position: { readonly key: string; readonly offset: number }
  ) {
    this.#node = source.yaml.isAlias(node) ? node.resolve(source.document) : node
    if (node !== undefined && this.#node === undefined) throw this.mistake('its alias has no anchor')
  }

  static async parse(file: string, text: string): Promise<TemplateValue> {
    const { default: yaml } = await import('yaml')
    const lines = new yaml.LineCounter()
    // Pretty errors quote the line, which may hold a password.
    const document = yaml.parseDocument(text, { lineCounter: lines, prettyErrors: false })
    const [error] = document.errors
    const root = new TemplateValue({ file, yaml, document, lines }, document.contents, {
      key: '',
      offset: error?.pos[0] ?? 0
    })
    if (error !== undefined) throw root.mistake(error.message)
    return root
  }

  get isAbsent(): boolean {
    const node = this.#node
    return node === undefined || node === null || (this.source.yaml.isScalar(node) && node.value === null)
  }

  /** As it is written: `007` is no number. Without a fallback, the value is required. */
  text(fallback?: string): string {
    if (this.isAbsent && fallback !== undefined) return fallback
    if (this.isAbsent) throw this.mistake('it is missing')
    if (!this.source.yaml.isScalar(this.#node)) throw this.mistake('it must be a single value')
    return this.#node.source ?? String(this.#node.value)
  }

  items(): TemplateValue[] {
    if (this.isAbsent) return []
    if (!this.source.yaml.isSeq(this.#node)) throw this.mistake('it must be a list')
    return this.#node.items.map((item, i) => this.#child(`[${i}]`, item, item))
  }

  entries(): [key: string, value: TemplateValue][] {
    if (this.isAbsent) return []
    if (!this.source.yaml.isMap(this.#node)) throw this.mistake('it must have keys and values')
    return this.#node.items.map(({ key, value }) => [String(key), this.#child(`.${key}`, value, key)])
  }

  /** The values of these keys; any other key is a mistake. As in properties, case and dashes do not count. */
  fields<Key extends string>(...keys: Key[]): Record<Key, TemplateValue> {
    const fields = new Map(keys.map(key => [key, this.#child(`.${key}`, undefined, undefined)]))
    for (const [written, value] of this.entries()) {
      const key = keys.find(known => relaxed(known) === relaxed(written))
      if (key === undefined) throw value.mistake(`the key is none of ${keys.join(', ')}`)
      fields.set(key, value)
    }
    return Object.fromEntries(fields) as Record<Key, TemplateValue>
  }

  /** The value below a dotted path, whose parts may be nested or written in one key. */
  find(path: string): TemplateValue | undefined {
    for (const [written, value] of this.entries()) {
      const [desired, key] = [relaxed(path), relaxed(written)]
      if (desired === key) return value
      const found = desired.startsWith(`${key}.`) ? value.find(desired.slice(key.length + 1)) : undefined
      if (found !== undefined) return found
    }
    return undefined
  }

  /** Runs a rule, and reports its error as a mistake in this value. */
  check<T>(rule: () => T): T {
    try {
      return rule()
    } catch (error) {
      throw error instanceof TemplateMistake ? error : this.mistake(reasonOf(error))
    }
  }

  mistake(what: string): Error {
    const { file, lines } = this.source
    const { key, offset } = this.position
    const where = `line ${lines.linePos(offset).line}${key && `, ${key.slice(1)}`}`
    return new TemplateMistake(
      `${file}, ${where}: ${what}. Nothing was changed: correct the template, and start again`
    )
  }

  #child(step: string, node: unknown, at: unknown): TemplateValue {
    const offset = (this.source.yaml.isNode(at) ? at.range?.[0] : undefined) ?? this.position.offset
    return new TemplateValue(this.source, node, { key: this.position.key + step, offset })
  }
}

class TemplateMistake extends Error {}

function relaxed(key: string): string {
  return key.toLowerCase().replaceAll('-', '')
}
