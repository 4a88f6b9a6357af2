import assert from 'node:assert'
import { existsSync, readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export interface Product {
  readonly name: string
  readonly version: string
  /** The root directory of the package, which contains `package.json` and `dist`. */
  readonly directory: string
}

/** The Axon Server release whose protocol this server implements. Clients use it for feature detection. */
export const PROTOCOL_VERSION = '2026.0.0'

const PACKAGE_NAME = 'myelin'

let product: Product | undefined

/** Returns Myelin's name, version and root directory, from its `package.json`. */
export function readProduct(): Product {
  product ??= findProduct(dirname(fileURLToPath(import.meta.url)))
  return product
}

/** Reads a browser asset that the build has put under `dist/bundle`, such as `dashboard/main.js`. */
export function readBundledFile(path: string): Promise<Buffer> {
  return readFile(join(readProduct().directory, 'dist/bundle', path)).catch(cause => {
    throw new Error(`Cannot read the bundled file ${path}. In a checkout, run "npm run bundle"`, { cause })
  })
}

function findProduct(start: string): Product {
  for (let directory = start; ; directory = dirname(directory)) {
    const file = join(directory, 'package.json')
    const found = existsSync(file)
      ? (JSON.parse(readFileSync(file, 'utf8')) as { name?: string; version?: string })
      : {}
    if (found.name === PACKAGE_NAME) return { name: 'Myelin', version: found.version ?? '0.0.0', directory }
    assert(
      directory !== dirname(directory),
      `cannot find the package.json of ${PACKAGE_NAME} in ${start} or any parent directory`
    )
  }
}
