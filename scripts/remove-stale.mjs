#!/usr/bin/env node
// Removes compiled files in dist/ whose sources have been deleted, so that deleted tests do not keep running.
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../', import.meta.url))
const compiled = /(\.d)?\.(js|ts)(\.map)?$/

// Skip the bundle and the engines, whose files have no corresponding source files.
const entries = ['src', 'plugins', 'test', 'bench'].flatMap(directory =>
  readdirSync(join(root, 'dist', directory), { recursive: true, withFileTypes: true })
)

for (const entry of entries) {
  const file = join(entry.parentPath ?? entry.path, entry.name)
  if (!entry.isFile() || !compiled.test(file)) continue
  const source = file.replace(join(root, 'dist'), root).replace(compiled, '')
  if (!existsSync(`${source}.ts`)) rmSync(file)
}
