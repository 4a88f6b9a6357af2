import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Mutation } from './mutation.js'

const CORE = 'dist/src/consensus/core'

/** A temporary copy of the compiled repository, to which one mutation at a time is applied. */
export class Sandbox {
  readonly root: string

  constructor(private readonly repository: string) {
    this.root = mkdtempSync(join(tmpdir(), 'myelin-mutants-'))
    for (const path of [
      'dist/src',
      'dist/test',
      'dist/plugins',
      'package.json',
      'src/consensus/core',
      'test/scenarios',
      'test/simulation'
    ])
      this.#copy(path)
    for (const path of ['node_modules', 'proto']) symlinkSync(join(repository, path), join(this.root, path))
  }

  /** Returns the mutated code. Throws unless `find` occurs exactly once. */
  static mutate(code: string, { file, name, find, replace }: Mutation): string {
    const matches = code.split(find).length - 1
    if (matches !== 1) throw new Error(`${file}: "${name}" matches ${matches} times, expected 1`)
    return code.replace(find, () => (replace === '' && find.endsWith(';') ? ';' : replace))
  }

  async with<T>(mutation: Mutation, use: () => Promise<T>): Promise<T> {
    const path = join(this.root, CORE, `${mutation.file}.js`)
    const original = readFileSync(path, 'utf8')
    writeFileSync(path, Sandbox.mutate(original, mutation))
    try {
      return await use()
    } finally {
      writeFileSync(path, original)
    }
  }

  close(): void {
    rmSync(this.root, { recursive: true, force: true })
  }

  #copy(path: string): void {
    const target = join(this.root, path)
    mkdirSync(join(target, '..'), { recursive: true })
    cpSync(join(this.repository, path), target, { recursive: true })
  }
}

export function readCore(repository: string, file: string): string {
  return readFileSync(join(repository, CORE, `${file}.js`), 'utf8')
}
