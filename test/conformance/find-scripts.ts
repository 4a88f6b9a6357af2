import { readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import { SEPARATOR } from './script/script.js'

export interface ScriptFiles {
  readonly scripts: readonly string[]
  /** Files without any expected output, such as READMEs and licences. */
  readonly others: readonly string[]
}

/** Finds all scripts under a directory, in lexical order, ignoring editor backup files. */
export function findScripts(directory: string): ScriptFiles {
  const files = filesBelow(directory)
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
