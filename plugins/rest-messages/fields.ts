import { LosslessNumber, parse } from 'lossless-json'
import { reasonOf } from '../../src/kernel/index.js'
import { BadRequest, type HttpRequest, type TypedValue } from '../../src/wire/index.js'

/** The members of a JSON object, or the parameters of a URL. Null counts as absent. A wrong one throws a `BadRequest` that names it. */
export class Fields {
  readonly #values: ReadonlyMap<string, unknown>

  private constructor(
    object: unknown,
    private readonly path = ''
  ) {
    if (
      typeof object !== 'object' ||
      object === null ||
      Array.isArray(object) ||
      object instanceof LosslessNumber
    )
      throw new BadRequest(`${path || 'The body'} must be a JSON object`)
    this.#values = new Map(Object.entries(object).filter(([, value]) => value !== null))
  }

  static ofQuery({ query }: HttpRequest): Fields {
    return new Fields(Object.fromEntries([...query].filter(([, value]) => value !== '')))
  }

  static ofBody(request: HttpRequest): Fields {
    // This refuses other media types. Its result would round integers beyond 2^53.
    request.json()
    try {
      return new Fields(parse(request.text))
    } catch (error) {
      throw new BadRequest(`The body must be a JSON object: ${reasonOf(error)}`)
    }
  }

  has(name: string): boolean {
    return this.#values.has(name)
  }

  /** Empty if it is absent. */
  text(name: string): string {
    const value = this.#values.get(name) ?? ''
    return typeof value === 'string' ? value : this.#refuse(name, 'a text')
  }

  requiredText(name: string): string {
    return this.text(name) || this.#refuse(name, 'a text that is not empty')
  }

  /** Clamped to the safe integers, because clients send the largest long for "no limit". */
  integer(name: string, absent: number): number {
    const value = this.#values.get(name) ?? String(absent)
    const text = value instanceof LosslessNumber ? value.value : value
    if (typeof text !== 'string' || !/^-?\d+$/.test(text)) this.#refuse(name, 'a whole number')
    return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, Number(text)))
  }

  /** For parameters of the URL. */
  flag(name: string, absent = false): boolean {
    const text = this.text(name).toLowerCase() || String(absent)
    return text === 'true' || (text !== 'false' && this.#refuse(name, 'true or false'))
  }

  object(name: string): Fields {
    return new Fields(this.#values.get(name), this.#pathOf(name))
  }

  objects(name: string): Fields[] {
    const list = this.#values.get(name)
    if (!Array.isArray(list) || list.length === 0) this.#refuse(name, 'a list that is not empty')
    return list.map((item, i) => new Fields(item, `${this.#pathOf(name)}[${i}]`))
  }

  /** The members that are texts, numbers or booleans. */
  *scalars(): Generator<[string, TypedValue]> {
    for (const [name, value] of this.#values) {
      if (typeof value === 'string' || typeof value === 'boolean') yield [name, value]
      else if (value instanceof LosslessNumber) yield [name, typedNumber(value.value)]
    }
  }

  #pathOf(name: string): string {
    return this.path === '' ? name : `${this.path}.${name}`
  }

  #refuse(name: string, expected: string): never {
    throw new BadRequest(`${this.#pathOf(name)} must be ${expected}`)
  }
}

function typedNumber(text: string): bigint | number {
  const isLong = /^-?\d{1,19}$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text)
  return isLong ? BigInt(text) : Number(text)
}
