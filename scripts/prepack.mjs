#!/usr/bin/env node
// Builds both packages and their type declarations before `npm pack` and `npm publish`. In a fresh clone, installs the build tools first.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../', import.meta.url))

if (!existsSync(join(root, 'node_modules/typescript'))) run('npm ci --include=dev --no-dry-run')
// Checking the types would double the time, and is left to `npm run verify`.
run('tsc -b --noCheck')
run('node scripts/remove-stale.mjs')
run('node scripts/bundle.mjs')
run('node scripts/assemble-packages.mjs')

/** Runs a command with its output on standard error, because scripts read the package's file name from standard output. */
function run(command) {
  const { status } = spawnSync(command, { cwd: root, shell: true, stdio: ['ignore', 2, 2] })
  if (status === 0) return
  console.error(`Cannot create the package: "${command}" failed.`)
  process.exit(1)
}
