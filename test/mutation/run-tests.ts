import { readdirSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

/**
 * `run-tests.js DIRECTORY [NAME]`: runs all tests under a directory in this process, which is much cheaper than one process per file. If
 * NAME is given, runs only the test file with that name, without the extension.
 */
const directory = resolve(process.argv[2]!)
const chosen = process.argv[3]
const files = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter(
  name => name.endsWith('.test.js') && (chosen === undefined || name === `${chosen}.test.js`)
)
for (const file of files.sort()) await import(pathToFileURL(resolve(directory, file)).href)
