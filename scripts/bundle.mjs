#!/usr/bin/env node
// Bundles the server's TypeScript sources and its libraries into the few files in dist/bundle, which `bin/myelin.cjs` runs (ADR 7).
// It checks no types, and does nothing if no input has changed.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { bundleDashboard } from './bundle-dashboard.mjs'
import { carryEngines } from './packaging/carry-engines.mjs'
import { librariesOf, licenceTexts } from './packaging/libraries.mjs'
import { copySwaggerUi } from './packaging/swagger-ui.mjs'

const root = fileURLToPath(new URL('../', import.meta.url))
const target = join(root, 'dist/bundle')
const fingerprintFile = join(target, 'inputs.sha256')

const INPUT_FOLDERS = ['src', 'plugins', 'scripts']
const INPUT_FILES = ['tsconfig.json', 'package-lock.json', 'node_modules/.package-lock.json']

await carryEngines(root)

// Taken before the build and written after it, so that the next run repeats a build that was interrupted or overtaken by an edit.
const fingerprint = fingerprintOfInputs()
if (!existsSync(fingerprintFile) || readFileSync(fingerprintFile, 'utf8') !== fingerprint) {
  await bundle()
  writeFileSync(fingerprintFile, fingerprint)
}

/** Changes when an input is added, removed, or replaced, even by an older file. */
function fingerprintOfInputs() {
  const paths = INPUT_FOLDERS.flatMap(folder =>
    readdirSync(join(root, folder), { recursive: true }).map(path => join(folder, path))
  )
  const hash = createHash('sha256')
  for (const path of [...INPUT_FILES, ...paths.sort()]) {
    const stat = statSync(join(root, path), { throwIfNoEntry: false })
    if (stat?.isFile()) hash.update(`${path} ${stat.size} ${stat.mtimeMs}\n`)
  }
  return hash.digest('hex')
}

async function bundle() {
  const plugins = readdirSync(join(root, 'plugins'), { withFileTypes: true }).filter(entry =>
    entry.isDirectory()
  )
  const entries = [
    'src/main',
    // The exports of the package, `myelin/plugin` and `myelin/testing`.
    'src/plugin-api',
    'src/testing',
    // Node loads this file by its URL, so it must stay a file of its own.
    'src/kernel/loader/own-package-hooks',
    // Searches run this program in processes of their own.
    'plugins/search/evaluator-main',
    ...plugins.map(({ name }) => `plugins/${name}/index`)
  ]
  rmSync(target, { recursive: true, force: true })
  const pageLibraries = librariesOf(await bundleDashboard(root, target), root)
  const { metafile } = await build({
    absWorkingDir: root,
    metafile: true,
    entryPoints: Object.fromEntries(entries.map(entry => [entry, join(root, `${entry}.ts`)])),
    outdir: target,
    bundle: true,
    // Code that several entries share is bundled only once, so that services and classes are not duplicated.
    splitting: true,
    // Some modules look for files relative to their own path, which this folder keeps correct.
    chunkNames: 'src/kernel/loader/[name]-[hash]',
    format: 'esm',
    platform: 'node',
    target: 'node20',
    minifyWhitespace: true,
    banner: {
      js: "import{createRequire as requireOf}from'node:module';const require=requireOf(import.meta.url);"
    },
    logLevel: 'warning'
  })
  const libraries = librariesOf(metafile, root)
  writeFileSync(
    join(target, 'THIRD-PARTY-LICENSES.txt'),
    licenceTexts([...libraries, ...pageLibraries, copySwaggerUi(target)])
  )
}
