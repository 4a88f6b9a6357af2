import { createRequire } from 'node:module'
import { type Comment, type Pair, parseLines } from 'dot-properties'
import type { Document, LineCounter } from 'yaml'
import { ConfigurationError } from '../configuration-error.js'
import { normalizeKey } from '../key.js'
import type { RawEntry } from './source.js'
import { flattenTree } from './tree.js'

/** One document in a configuration file. It may apply only to certain profiles. */
export interface ConfigDocument {
  readonly entries: readonly RawEntry[]
  /** The profiles in `spring.config.activate.on-profile`. At least one must match; `!name` matches if that profile is inactive. */
  readonly profiles: readonly string[] | undefined
}

const ON_PROFILE = /^spring\.(config\.activate\.onprofile|profiles)(\[\d+\])?$/

/** Creates a document from its entries, separating out the profile condition. Throws for profile expressions such as `a & b`. */
export function createDocument(entries: readonly RawEntry[]): ConfigDocument {
  const conditions = entries.filter(({ key }) => ON_PROFILE.test(normalizeKey(key)))
  const [condition] = conditions
  const names = condition && conditions.flatMap(({ value = [] }) => value).flatMap(value => value.split(','))
  const expression = names?.find(name => /[&|()]/.test(name))
  if (expression !== undefined)
    throw new ConfigurationError([
      `${condition!.where}: "${expression.trim()}" is not a valid profile name. Use comma-separated names, and prefix a name with ! to match when that profile is inactive.`
    ])
  return {
    entries: entries.filter(entry => !conditions.includes(entry)),
    profiles: names?.map(name => name.trim())
  }
}

/** Parses a Java properties file. A `#---` or `!---` line starts a new document, which can have its own profile condition. */
export function parseProperties(text: string, label: string): ConfigDocument[] {
  const source = text.replace(/\r\n?/g, '\n')
  let entries: RawEntry[] = []
  const documents = [entries]
  let line = 1
  let position = 0
  for (const node of parseLines(source, true)) {
    if (node.type === 'COMMENT' && /^[#!]---\s*$/.test((node as Comment).comment)) {
      entries = []
      documents.push(entries)
    }
    if (node.type !== 'PAIR') continue
    const { key, value, range } = node as Required<Pair>
    for (; position < range[0]; position++) if (source[position] === '\n') line++
    entries.push({ key, value, where: `${label}:${line}` })
  }
  return documents.map(createDocument)
}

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
