// Finds the libraries in an esbuild bundle and collects their licenses.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const PACKAGE_DIRECTORY = /^.*node_modules\/(@[^/]+\/)?[^/]+/
const LICENSE_FILE = /^(licen[cs]e|copying|notice|copyright)/i
const COPYRIGHT_HEADER = /^\/\/ Copyright.*\n(\/\/.*\n)*/m
const RULE = '='.repeat(100)

/**
 * Returns the packages among the inputs of an esbuild `metafile`, as `{ path, directory, sources, manifest }`. `path` is relative to
 * `root`, esbuild's working directory.
 */
export function bundledLibraries(metafile, root) {
  const paths = new Set(
    Object.keys(metafile.inputs).flatMap(input => PACKAGE_DIRECTORY.exec(input)?.[0] ?? [])
  )
  return [...paths].sort().map(path => {
    const directory = join(root, path)
    const sources = Object.keys(metafile.inputs)
      .filter(input => input.startsWith(`${path}/`))
      .map(input => join(root, input))
    return {
      path,
      directory,
      sources,
      manifest: JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
    }
  })
}

/** Concatenates the name, version and license files of every published library. Throws if a library declares no license. */
export function licenseTexts(libraries) {
  return libraries
    .filter(({ manifest }) => !manifest.private)
    .map(library => `${RULE}\n${library.manifest.name} ${library.manifest.version}\n\n${textOf(library)}\n`)
    .join('\n')
}

function textOf({ directory, sources, manifest }) {
  const files = readdirSync(directory, { withFileTypes: true }).filter(
    entry => entry.isFile() && LICENSE_FILE.test(entry.name)
  )
  if (files.length > 0) return files.map(({ name }) => readFileSync(join(directory, name), 'utf8')).join('\n')
  if (manifest.license === undefined)
    throw new Error(`${directory} declares no license, so it cannot be bundled; use another library`)
  const headers = new Set(
    sources.flatMap(source => COPYRIGHT_HEADER.exec(readFileSync(source, 'utf8'))?.[0] ?? [])
  )
  if (headers.size > 0) return [manifest.license, ...headers].join('\n')
  const author = manifest.author?.name ?? manifest.author ?? `the authors of ${manifest.name}`
  return `Copyright ${author}. Licensed under ${manifest.license}. The package has no license file; see other entries in this list for the same terms.`
}

/** Lets bundled CommonJS libraries load Node's modules. */
export const REQUIRE_BANNER = {
  js: "import{createRequire as requireOf}from'node:module';const require=requireOf(import.meta.url);"
}
