import assert from 'node:assert'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export interface Product {
  readonly name: string
  readonly version: string
  /** Top folder of the package, with `package.json` and `dist`. */
  readonly directory: string
}

/** The Axon Server release whose protocol this server speaks. Clients ask for it and use it to choose features. */
export const PROTOCOL_VERSION = '2026.0.0'

const PACKAGE_NAME = 'myelin'

let product: Product | undefined

/** Reads name and version of this product from its own `package.json`. */
export function readProduct(): Product {
  product ??= findProduct(dirname(fileURLToPath(import.meta.url)))
  return product
}

function findProduct(start: string): Product {
  for (let directory = start; ; directory = dirname(directory)) {
    const file = join(directory, 'package.json')
    const found = existsSync(file)
      ? (JSON.parse(readFileSync(file, 'utf8')) as { name?: string; version?: string })
      : {}
    if (found.name === PACKAGE_NAME) return { name: 'Myelin', version: found.version ?? '0.0.0', directory }
    assert(directory !== dirname(directory), `no package.json of ${PACKAGE_NAME} above ${start}`)
  }
}
