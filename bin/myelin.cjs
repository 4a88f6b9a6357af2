#!/usr/bin/env node
'use strict'
// This file must be valid on old versions of Node.js too, so that they get as far as this check.
const NODE_MAJOR_MIN = 26
if (Number.parseInt(process.versions.node, 10) < NODE_MAJOR_MIN) {
  process.stderr.write(
    `Myelin needs Node.js ${NODE_MAJOR_MIN} or later, but ${process.execPath} is ${process.version}. Upgrade Node.js, and run the command again\n`
  )
  process.exit(1)
}

const { existsSync, mkdirSync, statSync } = require('node:fs')
const { enableCompileCache } = require('node:module')
const { join } = require('node:path')

// File I/O, DNS lookups and scrypt share libuv's thread pool, which reads this variable on first use. It must be set here, in
// CommonJS, because loading an ES module already uses the pool.
process.env.UV_THREADPOOL_SIZE ??= '16'

const root = join(__dirname, '..')
const MAIN = 'dist/bundle/src/main.js'

if (!existsSync(join(root, MAIN))) {
  process.stderr.write(`Myelin is not built: run "npm ci && npm run bundle" in ${root}\n`)
  process.exit(1)
}

// Whoever can write cached code can run code as the server, so the cache is inside the bundle, and only the bundle's owner uses it (ADR 68).
// Node.js prefers NODE_COMPILE_CACHE and NODE_DISABLE_COMPILE_CACHE to this call.
if (statSync(join(root, MAIN)).uid === process.geteuid?.()) {
  const directory = join(root, 'dist/bundle/compile-cache')
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 })
    enableCompileCache(directory)
  } catch {
    // The file system is read-only or full, which only makes the start slower.
  }
}

import(`../${MAIN}`)
  .then(({ main }) => main(process.argv.slice(2)))
  .catch(error => {
    process.stderr.write(`${error.stack ?? error}\n`)
    process.exitCode = 1
  })
