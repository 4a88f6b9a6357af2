/**
 * Reads the XML that XStream writes, which has only elements, attributes and text. A DOM library would not do: it has no offsets, and what
 * the import does not convert must stay byte for byte.
 */

export interface XmlElement {
  readonly name: string
  readonly attributes: string
  readonly parent: XmlElement | undefined
  readonly children: XmlElement[]
  /** The offsets of the element in the document, with its tags. */
  readonly start: number
  end: number
  /** The content of an element without children, still escaped. */
  content: string
}

const TAG = /<(\/?)([^\s<>/?!]+)([^<>]*?)(\/?)>/g
const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

/** Returns the root element. Throws if the tags do not match. */
export function parseXml(xml: string): XmlElement {
  let open: XmlElement | undefined
  let previousEnd = 0
  TAG.lastIndex = 0
  for (let tag = TAG.exec(xml); tag !== null; tag = TAG.exec(xml)) {
    const [, closing, name = '', attributes = '', empty] = tag
    if (!closing) {
      const element = { name, attributes, parent: open, children: [], start: tag.index, end: 0, content: '' }
      open?.children.push(element)
      open = element
    } else if (open?.name !== name) break
    else if (open.children.length === 0) open.content = xml.slice(previousEnd, tag.index)
    previousEnd = TAG.lastIndex
    if (!closing && !empty) continue
    open.end = previousEnd
    if (open.parent === undefined) return open
    open = open.parent
  }
  throw new Error('it is not well-formed XML')
}

export function attributeOf({ attributes }: XmlElement, name: 'class' | 'reference'): string | undefined {
  return attributes === '' ? undefined : new RegExp(`\\s${name}="([^"]*)"`).exec(attributes)?.[1]
}

/** Returns the text of an element without children. */
export function textOf({ content }: XmlElement): string {
  if (content.includes('<')) throw new Error('it has markup that XStream does not write')
  return content.replace(/&(?:#(x?)([\da-f]+)|(\w+));/gi, (entity, hex, digits, name) =>
    digits ? String.fromCodePoint(Number.parseInt(digits, hex ? 16 : 10)) : (ENTITIES[name] ?? entity)
  )
}

export function escapeXml(text: string): string {
  return text.replace(/[&<>]|[^\P{Cc}\t\n]/gu, character => `&#x${character.charCodeAt(0).toString(16)};`)
}

/** XStream writes an object once, and then a relative path to it. Returns the element with the object's content, if there is one. */
export function dereference(element: XmlElement): XmlElement | undefined {
  let target: XmlElement | undefined = element
  for (const step of attributeOf(element, 'reference')?.split('/') ?? []) {
    const [, name, position = 1] = /^([^[]*)(?:\[(\d+)\])?$/.exec(step) ?? []
    if (name === '..') target = target?.parent
    else if (name !== '.')
      target = target?.children.filter(child => child.name === name)[Number(position) - 1]
  }
  return target
}

/** Yields an element and everything in it. */
export function* descendantsOf(element: XmlElement): Generator<XmlElement> {
  yield element
  for (const child of element.children) yield* descendantsOf(child)
}
