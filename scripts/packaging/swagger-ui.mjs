// Swagger UI is a development dependency. The package ships only the files that its page loads, plus their licenses.
import { copyFileSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const FILES = [
  'swagger-ui-bundle.js',
  'swagger-ui.css',
  'swagger-ui-bundle.js.LICENSE.txt',
  'LICENSE',
  'NOTICE'
]

/** Copies the files into the bundle's `swagger-ui` directory. Returns the library's description, for `licenseTexts`. */
export function copySwaggerUi(bundle) {
  const manifest = fileURLToPath(import.meta.resolve('swagger-ui-dist/package.json'))
  const directory = dirname(manifest)
  mkdirSync(join(bundle, 'swagger-ui'), { recursive: true })
  for (const name of FILES) copyFileSync(join(directory, name), join(bundle, 'swagger-ui', name))
  return { directory, sources: [], manifest: JSON.parse(readFileSync(manifest, 'utf8')) }
}
