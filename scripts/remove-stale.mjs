#!/usr/bin/env node
// Removes compiled files in dist/ whose sources were deleted: otherwise deleted tests would still run.
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../', import.meta.url))
const compiled = /(\.d)?\.(js|ts)(\.map)?$/

// The bundle and the engines are not compiled file by file, so they have no source of the same name.
const entries = ['src', 'plugins', 'test', 'bench'].flatMap(folder =>
  readdirSync(join(root, 'dist', folder), { recursive: true, withFileTypes: true })
)

for (const entry of entries) {
  const file = join(entry.parentPath ?? entry.path, entry.name)
  if (!entry.isFile() || !compiled.test(file)) continue
  const source = file.replace(join(root, 'dist'), root).replace(compiled, '')
  if (!existsSync(`${source}.ts`)) rmSync(file)
}
