import type * as Yaml from 'yaml'
import { reasonOf } from '../../../kernel/index.js'

interface Source {
  readonly file: string
  readonly yaml: Pick<typeof Yaml, 'isAlias' | 'isMap' | 'isNode' | 'isScalar' | 'isSeq'>
  readonly document: Yaml.Document
  readonly lines: Yaml.LineCounter
}

/** A value in a YAML file, which may be absent. Tracks its line and key for use in error messages. */
export class TemplateValue {
  readonly #node: unknown

  private constructor(
    private readonly source: Source,
    node: unknown,
    private readonly position: { readonly key: string; readonly offset: number }
  ) {
    this.#node = source.yaml.isAlias(node) ? node.resolve(source.document) : node
    if (node !== undefined && this.#node === undefined)
      throw this.error('the alias does not refer to an anchor')
  }

  /** Parses a YAML document and returns its root value. Throws on a syntax error. */
  static async parse(file: string, text: string): Promise<TemplateValue> {
    const { default: yaml } = await import('yaml')
    const lines = new yaml.LineCounter()
    // Disable `prettyErrors`, because those messages quote the source line, which may contain a password.
    const document = yaml.parseDocument(text, { lineCounter: lines, prettyErrors: false })
    const [error] = document.errors
    const root = new TemplateValue({ file, yaml, document, lines }, document.contents, {
      key: '',
      offset: error?.pos[0] ?? 0
    })
    if (error !== undefined) throw root.error(error.message)
    return root
  }

  get isAbsent(): boolean {
    const node = this.#node
    return node === undefined || node === null || (this.source.yaml.isScalar(node) && node.value === null)
  }

  /** Returns a scalar exactly as written, so `007` stays `007`. Throws if the value is absent and there is no fallback. */
  text(fallback?: string): string {
    if (this.isAbsent && fallback !== undefined) return fallback
    if (this.isAbsent) throw this.error('a value is required')
    if (!this.source.yaml.isScalar(this.#node)) throw this.error('expected a single value')
    return this.#node.source ?? String(this.#node.value)
  }

  /** Returns the items of a list, or none if the value is absent. */
  items(): TemplateValue[] {
    if (this.isAbsent) return []
    if (!this.source.yaml.isSeq(this.#node)) throw this.error('expected a list')
    return this.#node.items.map((item, i) => this.#child(`[${i}]`, item, item))
  }

  /** Returns the entries of a mapping, or none if the value is absent. */
  entries(): [key: string, value: TemplateValue][] {
    if (this.isAbsent) return []
    if (!this.source.yaml.isMap(this.#node)) throw this.error('expected a mapping of keys to values')
    return this.#node.items.map(({ key, value }) => [String(key), this.#child(`.${key}`, value, key)])
  }

  /** Returns the values of these keys, and throws on any other key. As with configuration properties, matching ignores case and dashes. */
  fields<Key extends string>(...keys: Key[]): Record<Key, TemplateValue> {
    const fields = new Map(keys.map(key => [key, this.#child(`.${key}`, undefined, undefined)]))
    for (const [written, value] of this.entries()) {
      const key = keys.find(known => relaxed(known) === relaxed(written))
      if (key === undefined) throw value.error(`unknown key; expected one of ${keys.join(', ')}`)
      fields.set(key, value)
    }
    return Object.fromEntries(fields) as Record<Key, TemplateValue>
  }

  /** Returns the value at a dotted path. The path's segments may be written as nested keys or joined in one key. */
  find(path: string): TemplateValue | undefined {
    for (const [written, value] of this.entries()) {
      const [desired, key] = [relaxed(path), relaxed(written)]
      if (desired === key) return value
      const found = desired.startsWith(`${key}.`) ? value.find(desired.slice(key.length + 1)) : undefined
      if (found !== undefined) return found
    }
    return undefined
  }

  /** Runs a validation function, and rethrows its error with this value's line and key. */
  check<T>(rule: () => T): T {
    try {
      return rule()
    } catch (error) {
      throw error instanceof TemplateError ? error : this.error(reasonOf(error))
    }
  }

  /** Creates an error that names the file, line and key of this value. */
  error(what: string): Error {
    const { file, lines } = this.source
    const { key, offset } = this.position
    const where = `line ${lines.linePos(offset).line}${key && `, ${key.slice(1)}`}`
    return new TemplateError(
      `${file}, ${where}: ${what}. Nothing was changed: correct the template and restart the node`
    )
  }

  #child(step: string, node: unknown, at: unknown): TemplateValue {
    const offset = (this.source.yaml.isNode(at) ? at.range?.[0] : undefined) ?? this.position.offset
    return new TemplateValue(this.source, node, { key: this.position.key + step, offset })
  }
}

class TemplateError extends Error {}

function relaxed(key: string): string {
  return key.toLowerCase().replaceAll('-', '')
}
