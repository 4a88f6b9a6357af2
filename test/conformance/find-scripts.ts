import { readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import { SEPARATOR } from './script/script.js'

export interface FoundFiles {
  readonly scripts: readonly string[]
  /** Files without any expected output, such as READMEs and licences. */
  readonly others: readonly string[]
}

/** Finds all scripts under a directory, in lexical order, ignoring editor backup files. */
export function findScripts(folder: string): FoundFiles {
  const files = filesBelow(folder)
  const isScript = (path: string) => readFileSync(path, 'utf8').split('\n').includes(SEPARATOR)
  return { scripts: files.filter(isScript), others: files.filter(path => !isScript(path)) }
}

function filesBelow(path: string): string[] {
  if (!statSync(path).isDirectory()) return [path]
  return readdirSync(path)
    .filter(name => !isLeftover(name))
    .sort()
    .flatMap(name => filesBelow(join(path, name)))
}

function isLeftover(path: string): boolean {
  const name = basename(path)
  return name.startsWith('.') || name.endsWith('~') || /^#.*#$/.test(name)
}
