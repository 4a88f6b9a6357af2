// Finds the libraries that esbuild has put into a bundle, and their licence texts.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const PACKAGE_FOLDER = /^.*node_modules\/(@[^/]+\/)?[^/]+/
const LICENCE_FILE = /^(licen[cs]e|copying|notice|copyright)/i
const COPYRIGHT_HEADER = /^\/\/ Copyright.*\n(\/\/.*\n)*/m
const RULE = '='.repeat(100)

/** The packages among the inputs of esbuild's `metafile`, as `{ path, folder, sources, manifest }`. `path` is relative to `root`, where esbuild ran. */
export function librariesOf(metafile, root) {
  const paths = new Set(Object.keys(metafile.inputs).flatMap(input => PACKAGE_FOLDER.exec(input)?.[0] ?? []))
  return [...paths].sort().map(path => {
    const folder = join(root, path)
    const sources = Object.keys(metafile.inputs)
      .filter(input => input.startsWith(`${path}/`))
      .map(input => join(root, input))
    return { path, folder, sources, manifest: JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) }
  })
}

/** One text with the name, the version and the licence files of each published library. Throws for a library that names no licence. */
export function licenceTexts(libraries) {
  return libraries
    .filter(({ manifest }) => !manifest.private)
    .map(library => `${RULE}\n${library.manifest.name} ${library.manifest.version}\n\n${textOf(library)}\n`)
    .join('\n')
}

function textOf({ folder, sources, manifest }) {
  const files = readdirSync(folder, { withFileTypes: true }).filter(
    entry => entry.isFile() && LICENCE_FILE.test(entry.name)
  )
  if (files.length > 0) return files.map(({ name }) => readFileSync(join(folder, name), 'utf8')).join('\n')
  if (manifest.license === undefined)
    throw new Error(`${folder} names no licence, so it must not be bundled: use another library`)
  const headers = new Set(
    sources.flatMap(source => COPYRIGHT_HEADER.exec(readFileSync(source, 'utf8'))?.[0] ?? [])
  )
  if (headers.size > 0) return [manifest.license, ...headers].join('\n')
  const author = manifest.author?.name ?? manifest.author ?? `the authors of ${manifest.name}`
  return `Copyright ${author}. Licensed under ${manifest.license}. The package has no licence file; other entries of this list have the same terms.`
}
