/**
 * Converts between the one serialized map that a row has, and the typed entries of the protocol. As in the framework's connector, strings,
 * booleans and numbers become values of their own. Anything else stays serialized, with the name of its type.
 */
import type { AggregateEventJson, MetadataValueJson, PayloadJson } from '../line-schema.js'
import { isClassName, type JsonNode, membersOf, parseJson, sourceOf, unwrap } from './json.js'
import { dereference, descendantsOf, escapeXml, parseXml, textOf, type XmlElement } from './xml.js'

/** `jackson-typed` names the class of each value. `jackson-non-final` names that of the map too, as `DefaultTyping.NON_FINAL` does. */
export const SERIALIZERS = ['jackson', 'jackson-typed', 'jackson-non-final', 'xstream'] as const
export type Serializer = (typeof SERIALIZERS)[number]

export type Metadata = NonNullable<AggregateEventJson['metadata']>

const METADATA_CLASS = 'org.axonframework.messaging.MetaData'
const TYPED_MAP = /^\s*(\[|\{\s*"@class"\s*:)\s*"[\w.]+\.MetaData"/
const TYPED_VALUE = /\[\s*"([a-z_]\w*\.)+[A-Z][\w$]*"\s*,|"@class"\s*:\s*"(java|kotlin)\./
const FINAL_CLASS = /^java\.(util\.(UUID|Locale|Currency)|time\.\w+|net\.UR[IL]|lang\.Character)$/
const NON_FINAL_CLASS = /^java\.(math\.\w+|util\.(Date|ArrayList|Linked\w+|Hash(Map|Set)|Tree(Map|Set)))$/

/** Returns the serializer that has written these samples of metadata and payloads, the newest first, or undefined if they do not tell. */
export function detectSerializer(
  samples: readonly { metadata: string; payload: string }[]
): Serializer | undefined {
  const newest = samples.find(({ metadata }) => metadata !== '')?.metadata ?? ''
  if (/^\s*</.test(newest)) return 'xstream'
  if (TYPED_MAP.test(newest)) return 'jackson-non-final'
  if (!/^\s*\{/.test(newest)) return undefined
  return samples.some(({ metadata, payload }) => TYPED_VALUE.test(metadata + payload))
    ? 'jackson-typed'
    : 'jackson'
}

/**
 * Throws an error that says what is wrong.
 *
 * @param serializer Without it, the text decides, so a table may mix serializers.
 */
export function parseMetadata(text: string, serializer?: Serializer): Metadata {
  if (text === '') return {}
  const isXml = serializer === undefined ? /^\s*</.test(text) : serializer === 'xstream'
  return isXml ? parseXStream(text) : parseJackson(text, serializer)
}

/** Throws if a serialized value is in the format of another serializer. */
export function formatMetadata(metadata: Metadata, serializer: Serializer): string {
  const entries = Object.entries(metadata)
  if (serializer === 'xstream') {
    const format = ([key, value]: (typeof entries)[number]) =>
      `<entry><string>${escapeXml(key)}</string>${formatXmlValue(key, value)}</entry>`
    return `<meta-data>${entries.map(format).join('')}</meta-data>`
  }
  const members = entries.map(
    ([key, value]) => `${JSON.stringify(key)}:${formatJsonValue(key, value, serializer)}`
  )
  return serializer === 'jackson-non-final' ? `["${METADATA_CLASS}",{${members}}]` : `{${members}}`
}

function parseJackson(json: string, serializer: Serializer | undefined): Metadata {
  const isNonFinal = TYPED_MAP.test(json)
  const strings = isNonFinal ? undefined : parseStrings(json)
  if (strings !== undefined) return strings
  const root = parseJson(json)
  const map = unwrap(root)?.value ?? root
  if (map.type !== 'object') throw new Error('it is not a map')
  return Object.fromEntries(
    membersOf(map)
      .filter(([key]) => !(isNonFinal && key === '@class'))
      .map(([key, node]) => {
        const typed = serializer === 'jackson' ? undefined : splitTyped(json, node)
        if (typed === undefined) return [key, readPlainValue(json, node)]
        const { type } = typed
        const number = readTypedNumber(typed)
        if (number !== undefined) return [key, number]
        if (!isNonFinal || FINAL_CLASS.test(type)) return [key, { bytes: typed }]
        // On its own, such a value keeps its class name only if the class is not final, which nothing in the row tells.
        if (NON_FINAL_CLASS.test(type) || serializer === 'jackson-non-final')
          return [key, { bytes: { type, data: sourceOf(json, node) } }]
        throw new Error(`${type} may be final. If no such class is, add --serializer jackson-non-final`)
      })
  )
}

/** Most metadata has only strings, which need no offsets. Returns undefined for any other. */
function parseStrings(json: string): Metadata | undefined {
  try {
    const map = JSON.parse(json)
    const isMap = typeof map === 'object' && !Array.isArray(map)
    return isMap && Object.values(map).every(value => typeof value === 'string') ? map : undefined
  } catch {
    return undefined
  }
}

function readPlainValue(json: string, node: JsonNode): MetadataValueJson {
  const data = sourceOf(json, node)
  if (node.type === 'object') return { bytes: { type: 'java.util.LinkedHashMap', data } }
  if (node.type === 'array') return { bytes: { type: 'java.util.ArrayList', data } }
  if (node.type !== 'number') return node.value
  if (/[.e]/i.test(data)) return readDouble(data)
  const fitsLong = BigInt.asIntN(64, BigInt(data)) === BigInt(data)
  return fitsLong ? { integer: data } : { bytes: { type: 'java.math.BigInteger', data } }
}

/** Separates a value from its class name, which Jackson puts in a wrapping array or in a first member. */
function splitTyped(json: string, node: JsonNode): { type: string; data: string } | undefined {
  const wrapped = unwrap(node)
  if (wrapped !== undefined) return { type: wrapped.className, data: sourceOf(json, wrapped.value) }
  const [[key, marker] = []] = membersOf(node)
  if (key !== '@class' || !isClassName(marker?.value)) return undefined
  const members = node.children!.slice(1).map(member => sourceOf(json, member))
  return { type: marker.value, data: `{${members}}` }
}

function readTypedNumber({ type, data }: { type: string; data: string }): MetadataValueJson | undefined {
  if (/^java\.lang\.(Long|Integer|Short|Byte)$/.test(type)) return { integer: data }
  const isFloat = type === 'java.lang.Float'
  return isFloat || type === 'java.lang.Double' ? readDouble(data.replaceAll('"', ''), isFloat) : undefined
}

function readDouble(text: string, isFloat = false): MetadataValueJson {
  const double = isFloat ? Math.fround(Number(text)) : Number(text)
  if (Number.isNaN(double) && text !== 'NaN') throw new Error('it has an invalid number')
  return { double }
}

function parseXStream(xml: string): Metadata {
  return Object.fromEntries(
    parseXml(xml).children.map(({ name, children: [key, value, surplus] }) => {
      if (name !== 'entry' || key?.name !== 'string' || value === undefined || surplus !== undefined)
        throw new Error('it is not a map')
      return [textOf(key), readXmlValue(xml, key, value)]
    })
  )
}

function readXmlValue(xml: string, key: XmlElement, element: XmlElement): MetadataValueJson {
  const value = dereference(element) ?? element
  const { name, start, end } = value
  if (name === 'null') return null
  if (name === 'string') return textOf(value)
  if (name === 'boolean') return textOf(value) === 'true'
  if (/^(long|int|short|byte)$/.test(name)) return { integer: textOf(value) }
  if (name === 'double' || name === 'float') return readDouble(textOf(value), name === 'float')
  for (const part of descendantsOf(value)) {
    const target = dereference(part)
    if (target === undefined || target.start < start || target.end > end)
      throw new Error(`the value under "${textOf(key)}" shares an object with another one`)
  }
  // XStream escapes the characters of a class name that an element's name cannot have.
  const type = name.replace(/_[_-]/g, escaped => (escaped === '__' ? '_' : '$'))
  return { bytes: { type, data: xml.slice(start, end) } }
}

function formatJsonValue(key: string, value: MetadataValueJson, serializer: Serializer): string {
  const withClass = (type: string, json: string) =>
    serializer === 'jackson' ? json : `[${JSON.stringify(type)},${json}]`
  if (typeof value === 'number') return withClass('java.lang.Long', String(value))
  if (value === null || typeof value !== 'object') return JSON.stringify(value)
  if ('integer' in value) return withClass('java.lang.Long', value.integer)
  if ('double' in value) {
    const text = formatDouble(value.double)
    return Number.isFinite(Number(text)) ? text : withClass('java.lang.Double', `"${text}"`)
  }
  const json = serializedText(key, value.bytes, parseJson)
  // A value may have its class name already, and must not get it twice.
  const typed = serializer === 'jackson' ? undefined : splitTyped(json, parseJson(json))
  const { type = '' } = value.bytes
  return withClass(type, typed?.type === type ? typed.data : json)
}

function formatXmlValue(key: string, value: MetadataValueJson): string {
  if (value === null) return '<null/>'
  if (typeof value === 'string') return `<string>${escapeXml(value)}</string>`
  if (typeof value === 'boolean') return `<boolean>${value}</boolean>`
  if (typeof value === 'number') return `<long>${value}</long>`
  if ('integer' in value) return `<long>${value.integer}</long>`
  if ('double' in value) return `<double>${formatDouble(value.double)}</double>`
  return serializedText(key, value.bytes, parseXml)
}

/** Without a fraction, Jackson would read a whole number. */
function formatDouble(double: number | string): string {
  return String(double).replace(/^-?\d+$/, '$&.0')
}

function serializedText(key: string, { data }: PayloadJson, parse: (text: string) => unknown): string {
  try {
    if (typeof data !== 'string') throw new Error('it is binary')
    parse(data)
    return data
  } catch (error) {
    throw new Error(
      `the metadata under "${key}" is not in the format of the table's serializer: ${(error as Error).message}`
    )
  }
}
