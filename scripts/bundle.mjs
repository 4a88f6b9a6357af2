#!/usr/bin/env node
// Joins the compiled server and its libraries into a few files, which Node loads in half the time. `bin/myelin.cjs` uses them if they
// are newer than the last compilation. `bundle.mjs FOLDER` writes them to another folder.
import { readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { bundleDashboard, dashboardSources } from './bundle-dashboard.mjs'
import { carryEngines } from './packaging/carry-engines.mjs'
import { librariesOf, licenceTexts } from './packaging/libraries.mjs'
import { copySwaggerUi } from './packaging/swagger-ui.mjs'

const root = fileURLToPath(new URL('../', import.meta.url))
const compiled = join(root, 'dist')
const target = process.argv[2] ?? join(compiled, 'bundle')

await carryEngines(root)

const changedMs = path => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
const madeOf = [
  join(compiled, '.tsbuildinfo'),
  join(root, 'node_modules/.package-lock.json'),
  ...dashboardSources(root)
]
if (madeOf.some(path => changedMs(path) >= changedMs(join(target, 'src/main.js')))) await bundle()

async function bundle() {
  const plugins = readdirSync(join(root, 'plugins'), { withFileTypes: true }).filter(entry =>
    entry.isDirectory()
  )
  const entries = [
    'src/main',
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
    entryPoints: Object.fromEntries(entries.map(entry => [entry, join(compiled, `${entry}.js`)])),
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
  const versions = Object.fromEntries(libraries.map(({ path, manifest }) => [path, manifest.version]))
  writeFileSync(join(target, 'libraries.json'), JSON.stringify(versions, undefined, 2))
  writeFileSync(
    join(target, 'THIRD-PARTY-LICENSES.txt'),
    licenceTexts([...libraries, ...pageLibraries, copySwaggerUi(target)])
  )
}
