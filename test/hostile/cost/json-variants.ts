import { MIB, type Variant } from './attack.js'

/** The part of a JSON Schema that determines the variants. */
export interface Schema {
  readonly type?: string | readonly string[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly items?: Schema
  readonly anyOf?: readonly Schema[]
}

/** Leaves room for the rest of the body, which may have 1 MiB. */
const FILL_BYTES = MIB - 2048
/** Besides filling the body, each list is tried with slightly fewer values than the limits for administration and for messages. */
const COUNTS = [4_900, 9_900, 14_900, Number.POSITIVE_INFINITY]
const PLACEHOLDER = '<value>'

/** Derives the expensive forms of a JSON body: for each value at any depth, its largest form and the most repetitions. */
export function* jsonVariants(
  schema: Schema,
  example: unknown,
  path = 'body',
  embed = (json: string) => json
): Generator<Variant<string>> {
  const variant = (name: string, value: () => string) => ({
    name: `${name} ${path}`,
    build: () => embed(value())
  })
  const lists = (name: string, value: (count: number) => string) =>
    COUNTS.map(count => variant(`${Number.isFinite(count) ? count : 'most'} ${name}`, () => value(count)))
  const { type = ['string', 'object'], properties = {}, items = {} } = schema.anyOf?.[0] ?? schema
  if (type.includes('string')) {
    yield variant('largest', () => `"${'x'.repeat(FILL_BYTES)}"`)
    yield variant('digits in', () => `"${'9'.repeat(FILL_BYTES)}"`)
  }
  if (type.includes('integer') || type.includes('number'))
    yield { ...variant('highest', () => `${Number.MAX_SAFE_INTEGER}`), isCheap: true }
  if (type.includes('array')) {
    const [item = {}] = (example ?? []) as unknown[]
    yield* lists('repeated', count => `[${fill(count, () => JSON.stringify(item))}]`)
    yield* lists('distinct strings in', count => `[${fill(count, key => `"${key}"`)}]`)
    yield* jsonVariants(items, item, `${path}[]`, json => embed(`[${json}]`))
  }
  if (!type.includes('object')) return
  const object = typeof example === 'object' ? (example as Record<string, unknown>) : {}
  const withMember = (name: string, json: string) =>
    JSON.stringify({ ...object, [name]: PLACEHOLDER }).replace(`"${PLACEHOLDER}"`, () => json)
  yield* lists('distinct members in', count => withMember('_', `"",${fill(count, key => `"_${key}":""`)}`))
  yield* lists('nested arrays in', count => {
    const depth = Math.min(count, FILL_BYTES / 2)
    return withMember('_', '['.repeat(depth) + ']'.repeat(depth))
  })
  for (const [name, member] of Object.entries(properties))
    yield* jsonVariants(member, object?.[name], `${path}.${name}`, json => embed(withMember(name, json)))
}

/** Joins elements until they have `count` values or fill the body. Each gets a distinct key. */
function fill(count: number, element: (key: string) => string): string {
  const elements: string[] = []
  const countMax = count / element('').split(/[,{[]/).length
  for (let bytes = 0; bytes < FILL_BYTES && elements.length < countMax; bytes += elements.at(-1)!.length + 1)
    elements.push(element(elements.length.toString(36)))
  return elements.join(',')
}
