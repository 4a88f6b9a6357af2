import { createRequire } from 'node:module'
import type { Document, Node } from '@xmldom/xmldom'
import { parseNumber } from '../values/numbers.js'
import type { Value } from '../values/value.js'

/** The subset of the `xpath` package that we use. The package's own typings would add the DOM types to the whole project. */
interface ParsedPath {
  select(on: Subject): Node[]
  evaluateString(on: Subject): string
  evaluateNumber(on: Subject): number
}

interface Subject {
  readonly node: Document
  readonly allowAnyNamespaceForNoPrefix: true
}

const require = createRequire(import.meta.url)

const RESULTS = new Map<string, (path: ParsedPath, on: Subject) => Value>([
  ['STRING', (path, on) => path.evaluateString(on)],
  ['NUMBER', (path, on) => parseNumber(String(path.evaluateNumber(on))) ?? null],
  ['NODE', (path, on) => path.select(on).slice(0, 1).map(nodeText)[0] ?? null],
  ['NODESET', (path, on) => path.select(on).map(nodeText)]
])

/**
 * Compiles an XPath 1.0 expression. A document that is not valid XML yields null. The parser loads no external resources and does not
 * expand entities that a document declares.
 */
export function xmlPath(text: string, type = 'STRING'): (document: string) => Value {
  const result = RESULTS.get(type.toUpperCase())
  if (result === undefined) throw new Error(`expected one of ${[...RESULTS.keys()].join(', ')} as the type`)
  const path: ParsedPath = require('xpath').parse(text)
  return document => {
    const node = read(document)
    return node === undefined ? null : result(path, { node, allowAnyNamespaceForNoPrefix: true })
  }
}

function read(document: string): Document | undefined {
  if (!/^\s*</.test(document)) return undefined
  const { DOMParser, onErrorStopParsing }: typeof import('@xmldom/xmldom') = require('@xmldom/xmldom')
  try {
    return new DOMParser({ onError: onErrorStopParsing }).parseFromString(document.trimStart(), 'text/xml')
  } catch {
    // Invalid XML is not an error, because a context may contain payloads in several formats.
    return undefined
  }
}

/** An element with child elements is returned as XML, so that another path can be applied to it. */
function nodeText(node: Node): string {
  const hasElements = Array.from(node.childNodes ?? []).some(({ nodeType }) => nodeType === node.ELEMENT_NODE)
  return hasElements ? node.toString() : (node.nodeValue ?? node.textContent ?? '')
}
