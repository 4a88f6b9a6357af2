import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { repository, repositoryFiles } from './support/repository.js'

/** Informal words that once stood in for technical terms, with the terms to use instead. See docs/reference/glossary.md. */
const RETIRED_WORDS: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  [/\banswer(s|ed|ing)?\b/, 'response, reply or result'],
  [/\bcatalogue\b/, 'cluster metadata'],
  [/\bcontinue alone\b|\blast resort\b/, 'quorum-loss recovery'],
  [/\bcopies\b/, 'replicas'],
  [/\bdamaged?\b/, 'corruption or corrupt'],
  [/\bfarewell\b/, 'goodbye or GOAWAY'],
  [/\bfigures?\b/, 'stats'],
  [/\bfolders?\b/, 'directory'],
  [/\bfound(ing|ers?|ation)\b/, 'bootstrap or initial member'],
  [/\bgreet(ing|ed)?\b/, 'handshake'],
  [/\bkept\b/, 'retained, retryable or cached'],
  [/\blooks?\b(?! up)/, 'poll or check'],
  [/\bpaced?\b|\bgiving way\b/, 'throttle or backpressure'],
  [/\bparts?\b/, 'feature, extent or component'],
  [/\bpatience\b/, 'timeout'],
  [/\bpieces?\b/, 'chunk or batch'],
  [/\bplaces?\b(?<!in place)/, 'route, address, directory or permit'],
  [/\bquestions?\b/, 'request'],
  [/\broom\b/, 'capacity or free space'],
  [/\bstanding\b/, 'membership state'],
  [/\bsteward\b/, 'reconciler'],
  [/\bstrangers?\b/, 'unauthenticated client'],
  [/\b(tell|told)\b/, 'notify'],
  [/\bturns?\b/, 'tick, mutex or permit'],
  [/\bverbs?\b/, 'command'],
  [/\bverdicts?\b|\bjudged?\b/, 'result, decision or evaluate'],
  [/\bwanted\b/, 'desired or requested']
]

const DECLARATION =
  /^export (?:default |declare |abstract |async )*(?:function\*?|class|interface|type|const|let|enum) ([\w$]+)/gm
const ALIAS = /^export (?:type )?\{[^}]*\}/gm

/** Returns the replacement for the first retired word in an identifier or path, if it has one. */
function findReplacement(name: string): string | undefined {
  const words = name
    .replace(/([a-z\d])([A-Z])|([A-Z])([A-Z][a-z])/g, '$1$3 $2$4')
    .replace(/[^A-Za-z]+/g, ' ')
    .toLowerCase()
  return RETIRED_WORDS.find(([pattern]) => pattern.test(words))?.[1]
}

function exportedNames(source: string): string[] {
  const aliases = [...source.matchAll(ALIAS)].flatMap(([list]) => [...list.matchAll(/ as (\w+)/g)])
  return [...source.matchAll(DECLARATION), ...aliases].map(match => match[1]!)
}

// Saved releases and generated code are not ours to rename.
const files = repositoryFiles().filter(
  file => !/^(test\/upgrade\/releases|src\/wire\/generated)\//.test(file)
)
const sources = files
  .filter(file => /\.(tsx?|mjs)$/.test(file))
  .map(file => ({ file, text: readFileSync(join(repository, file), 'utf8') }))

t.test('retired words are detected in every naming style, and only as whole words', async t => {
  const source = 'export class KeptCall {}\nexport const PIECE_MAX = 1\nexport { a as HTTPAnswer } from "a"'
  t.strictSame(exportedNames(source), ['KeptCall', 'PIECE_MAX', 'HTTPAnswer'])
  for (const name of [...exportedNames(source), 'src/parts/a.ts', 'giving-way.ts'])
    t.ok(findReplacement(name), name)
  for (const name of ['Partition', 'placeholder', 'returnValue', 'lookUp'])
    t.notOk(findReplacement(name), name)
})

t.test('no file name contains a retired word', async t => {
  for (const file of files) {
    const replacement = findReplacement(file)
    if (replacement) t.fail(`${file}: use ${replacement}`)
  }
})

t.test('no exported name contains a retired word', async t => {
  for (const { file, text } of sources) {
    for (const name of exportedNames(text)) {
      const replacement = findReplacement(name)
      if (replacement) t.fail(`${name} in ${file}: use ${replacement}`)
    }
  }
})

t.test('no docstring starts with a bare return value', async t => {
  for (const { file, text } of sources) {
    const match = /\/\*\*[\s*]*(True|False|Undefined|Absent):.*/.exec(text)
    if (match) t.fail(`${file}: first say what it does or holds: ${match[0]}`)
  }
})
