#!/usr/bin/env node
'use strict'
const { existsSync } = require('node:fs')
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

import(`../${MAIN}`)
  .then(({ main }) => main(process.argv.slice(2)))
  .catch(error => {
    process.stderr.write(`${error.stack ?? error}\n`)
    process.exitCode = 1
  })
