import { type Comment, type Pair, parseLines } from 'dot-properties'
import { type ConfigDocument, createDocument } from './document.js'
import type { RawEntry } from './source.js'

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
