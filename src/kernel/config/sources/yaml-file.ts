import { createRequire } from 'node:module'
import type { Document, LineCounter } from 'yaml'
import { ConfigurationError } from '../configuration-error.js'
import { type ConfigDocument, createDocument } from './document.js'
import { flattenTree } from './tree.js'

/** Loads the YAML library lazily, because loading it takes longer than reading all other sources, and YAML files are rare. */
function loadYaml(): typeof import('yaml') {
  return createRequire(import.meta.url)('yaml')
}

export function parseYaml(text: string, label: string): ConfigDocument[] {
  const yaml = loadYaml()
  const lines = new yaml.LineCounter()
  // The failsafe schema keeps every scalar a string, so that a token such as 123e4 does not become a number.
  const documents = yaml.parseAllDocuments(text, {
    schema: 'failsafe',
    merge: true,
    prettyErrors: false,
    lineCounter: lines
  })
  return (Array.isArray(documents) ? documents : []).map(document => readDocument(document, lines, label))
}

function readDocument(document: Document, lines: LineCounter, label: string): ConfigDocument {
  const error = document.errors[0]
  if (error !== undefined) {
    const { line, col } = lines.linePos(error.pos[0])
    // Omit the library's message, because it may quote secrets from the file.
    throw new ConfigurationError([`${label}:${line}: invalid YAML at column ${col} (${error.code}).`])
  }
  const tree = toTree(document, label)
  if (tree !== null && (typeof tree !== 'object' || Array.isArray(tree))) {
    throw new ConfigurationError([`${label}: expected a YAML mapping, such as "server.port: 8024".`])
  }
  const entries = flattenTree(tree, path => `${label}:${lineOf(document, lines, path)}`)
  return createDocument(entries)
}

function toTree(document: Document, label: string): unknown {
  try {
    return document.toJS()
  } catch {
    throw new ConfigurationError([
      `${label}: a YAML alias (*name) has no anchor, or there are too many aliases.`
    ])
  }
}

/** Returns the line number of a key. For a key that comes from an alias, returns the line of its nearest ancestor. */
function lineOf(document: Document, lines: LineCounter, path: readonly (string | number)[]): number {
  const { isMap, isScalar } = loadYaml()
  let node: unknown = document.contents
  let offset = 0
  for (const step of path) {
    if (!isMap(node)) break
    const pair = node.items.find(item => isScalar(item.key) && item.key.value === step)
    if (pair === undefined) break
    if (isScalar(pair.key) && pair.key.range) offset = pair.key.range[0]
    node = pair.value
  }
  return lines.linePos(offset).line
}
