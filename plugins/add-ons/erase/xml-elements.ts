/** Parses XML, and finds where each part of it is written, so that it can be edited without serializing it again. */
import { DOMParser, type Element, type Node, onErrorStopParsing } from '@xmldom/xmldom'
import { DEPTH_MAX, type Span } from './payload.js'

export interface XmlText extends Span {
  /** Without its escapes. */
  readonly text: string
  /** Whether it is a comment or a processing instruction. */
  readonly isComment?: boolean
}

export interface XmlElement extends Span {
  readonly name: string
  readonly parent: XmlElement | undefined
  /** The span of each is between its quotes. */
  readonly attributes: ReadonlyMap<string, XmlText>
  /** What is between the tags. Undefined for `<name/>`. */
  readonly content: Span | undefined
  readonly elements: XmlElement[]
  readonly texts: XmlText[]
}

/** The parser's time grows with the square of the number of nested declarations. XStream writes none. */
const NAMESPACES_MAX = 1000
const ATTRIBUTE = /\s+([^\s=/>]+)\s*=\s*("[^"]*"|'[^']*')/y
const TAG_END = /\s*(\/?)>/y

/** Returns the root element. Returns undefined if the text is not well-formed, or has a DTD, whose entities could hide data. */
export function parseElements(source: string): XmlElement | undefined {
  const from = source.search(/\S/)
  if (source[from] !== '<' || source.split('xmlns', NAMESPACES_MAX + 2).length > NAMESPACES_MAX + 1)
    return undefined
  const text = source.slice(from)
  // The parser gives each node's line and column.
  const lines = [
    from,
    ...Array.from(text.matchAll(/\r\n?|\n/g), ({ index, 0: end }) => from + index + end.length)
  ]
  const startOf = (node: Node | null, otherwise: number) =>
    node === null ? otherwise : lines[node.lineNumber! - 1]! + node.columnNumber! - 1

  function locate(node: Element, parent: XmlElement | undefined, depth: number): XmlElement {
    const start = startOf(node, 0)
    if (depth > DEPTH_MAX || !source.startsWith(`<${node.tagName}`, start))
      throw new RangeError('Cannot be located')
    const { attributes, tagEnd, isEmpty } = readStartTag(source, node, start)
    const bound = startOf(node.nextSibling, parent?.content?.end ?? source.length)
    const content = isEmpty ? undefined : { start: tagEnd, end: source.lastIndexOf('</', bound - 1) }
    const end = content === undefined ? tagEnd : source.indexOf('>', content.end) + 1
    const element: XmlElement = {
      name: node.tagName,
      parent,
      start,
      end,
      attributes,
      content,
      elements: [],
      texts: []
    }
    for (let child = node.firstChild; child !== null; child = child.nextSibling)
      if (child.nodeType === child.ELEMENT_NODE)
        element.elements.push(locate(child as Element, element, depth + 1))
      else
        element.texts.push({
          start: startOf(child, 0),
          end: startOf(child.nextSibling, content!.end),
          text: child.nodeValue ?? '',
          isComment: child.nodeType !== child.TEXT_NODE && child.nodeType !== child.CDATA_SECTION_NODE
        })
    return element
  }

  try {
    const parser = new DOMParser({ onError: onErrorStopParsing, normalizeLineEndings: same => same })
    const { doctype, documentElement } = parser.parseFromString(text, 'text/xml')
    return doctype === null ? locate(documentElement!, undefined, 0) : undefined
  } catch {
    return undefined
  }
}

function readStartTag(source: string, node: Element, start: number) {
  const attributes = new Map<string, XmlText>()
  const matchAt = (pattern: RegExp, at: number) => Object.assign(pattern, { lastIndex: at }).exec(source)
  let at = start + 1 + node.tagName.length
  for (let match = matchAt(ATTRIBUTE, at); match !== null; match = matchAt(ATTRIBUTE, at)) {
    at += match[0].length
    const text = node.attributes[attributes.size]!.value
    attributes.set(match[1]!, { start: at - match[2]!.length + 1, end: at - 1, text })
  }
  const end = matchAt(TAG_END, at)
  // The parser tolerates an attribute without quotes.
  if (end === null) throw new RangeError('Not well-formed')
  return { attributes, tagEnd: at + end[0].length, isEmpty: end[1] === '/' }
}
