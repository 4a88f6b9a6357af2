// Swagger UI is a development dependency: who installs the server gets only the files that its page loads, and their licences.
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

/** Copies the files to the folder `swagger-ui` of the bundle. Returns the library, for `licenceTexts`. */
export function copySwaggerUi(bundle) {
  const manifest = fileURLToPath(import.meta.resolve('swagger-ui-dist/package.json'))
  const folder = dirname(manifest)
  mkdirSync(join(bundle, 'swagger-ui'), { recursive: true })
  for (const name of FILES) copyFileSync(join(folder, name), join(bundle, 'swagger-ui', name))
  return { folder, sources: [], manifest: JSON.parse(readFileSync(manifest, 'utf8')) }
}
