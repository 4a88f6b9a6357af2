#!/usr/bin/env node
'use strict'
const { statSync } = require('node:fs')
const { join } = require('node:path')

// Files, name resolution and scrypt share this pool. libuv reads the variable at the first use of the pool, which an ES module
// is too late for: loading it is that first use.
process.env.UV_THREADPOOL_SIZE ??= '16'

const root = join(__dirname, '..')

const BUNDLED = 'dist/bundle/src/main.js'
const COMPILED = 'dist/src/main.js'
const args = process.argv.slice(2)

import(`../${chooseMain()}`)
  .then(({ main }) => main(args))
  .catch(error => {
    process.stderr.write(`${error.stack ?? error}\n`)
    process.exitCode = 1
  })

/** The same code in few files loads in half the time (`scripts/bundle.mjs`), unless code or libraries have changed since. */
function chooseMain() {
  const objection = objectionToBundle()
  if (objection === undefined) return BUNDLED
  const remedy = `run "npm ci && npm run build" in ${root}`
  if (changedMs(COMPILED) === undefined) {
    process.stderr.write(`Myelin is not built: ${remedy}\n`)
    process.exit(1)
  }
  if (args[0] === 'start')
    process.stderr.write(`Myelin runs unbundled and starts more slowly, because ${objection}: ${remedy}\n`)
  return COMPILED
}

function objectionToBundle() {
  const bundledMs = changedMs(BUNDLED)
  if (bundledMs === undefined) return 'there is no bundle'
  // Only a checkout has this file. The bundle of a package is never out of date.
  const compiledMs = changedMs('dist/.tsbuildinfo')
  if (compiledMs === undefined) return undefined
  if (compiledMs > bundledMs) return 'the code was compiled after the bundle was made'
  if (changedMs('node_modules/.package-lock.json') > bundledMs && !hasBundledVersions())
    return 'other versions of its libraries were installed after the bundle was made'
  return undefined
}

/** Installing the same versions again, as `npm ci --omit=dev` does, keeps the bundle valid. */
function hasBundledVersions() {
  if (changedMs('dist/bundle/libraries.json') === undefined) return false
  const { packages } = require(join(root, 'node_modules/.package-lock.json'))
  const bundled = require(join(root, 'dist/bundle/libraries.json'))
  return Object.entries(bundled).every(([path, version]) => (packages[path]?.version ?? version) === version)
}

function changedMs(path) {
  return statSync(join(root, path), { throwIfNoEntry: false })?.mtimeMs
}
