import { ConfigurationError } from '../configuration-error.js'
import type { RawEntry } from './source.js'

const ENTRIES_MAX = 10_000

type Where = (path: readonly (string | number)[]) => string

/** Flattens a YAML or JSON tree into entries. Nested keys are joined with dots, and lists of scalars remain lists. */
export function flattenTree(tree: unknown, where: Where): RawEntry[] {
  const entries: RawEntry[] = []
  const add = (key: string, value: string | readonly string[], path: readonly (string | number)[]) => {
    if (entries.length === ENTRIES_MAX) {
      throw new ConfigurationError([`${where(path)}: more than ${ENTRIES_MAX} keys; is this the right file?`])
    }
    entries.push({ key, value, where: where(path) })
  }
  const visit = (node: unknown, key: string, path: readonly (string | number)[]): void => {
    if (Array.isArray(node)) {
      if (node.every(item => !isTree(item))) add(key, node.map(scalar), path)
      else node.forEach((item, i) => void visit(item, `${key}[${i}]`, [...path, i]))
    } else if (isTree(node)) {
      for (const [name, child] of Object.entries(node))
        visit(child, key === '' ? name : `${key}.${name}`, [...path, name])
    } else if (key !== '') add(key, scalar(node), path)
  }
  visit(tree, '', [])
  return entries
}

function isTree(node: unknown): node is object {
  return typeof node === 'object' && node !== null
}

function scalar(node: unknown): string {
  return node === null || node === undefined ? '' : String(node)
}
