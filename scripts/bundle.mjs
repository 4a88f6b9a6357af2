#!/usr/bin/env node
// Bundles the server's TypeScript sources and libraries into dist/bundle, which `bin/myelin.cjs` runs (ADR 7). Does not type-check, and
// does nothing if no input has changed.
import { createHash } from 'node:crypto'
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, join, posix } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build, transform } from 'esbuild'
import { bundledLibraries, licenseTexts, REQUIRE_BANNER } from './packaging/libraries.mjs'
import { dropRedundantImports } from './packaging/redundant-imports.mjs'
import { copySwaggerUi } from './packaging/swagger-ui.mjs'
import { vendorEngines } from './packaging/vendor-engines.mjs'

const root = fileURLToPath(new URL('../', import.meta.url))
const target = join(root, 'dist/bundle')
const fingerprintFile = join(target, 'inputs.sha256')

const NODE_TARGET = 'node26'

const INPUT_DIRECTORIES = ['src', 'plugins', 'scripts', 'examples/university']
const INPUT_FILES = [
  'tsconfig.json',
  'package.json',
  'packages/client/package.json',
  'package-lock.json',
  'node_modules/.package-lock.json'
]

/** An esbuild plugin that declares our modules free of side effects, so that importing from an index file does not load the whole area. */
const dropUnusedModules = {
  name: 'drop-unused-modules',
  setup(builder) {
    builder.onResolve({ filter: /^\..*\.js$/ }, ({ path, resolveDir }) => {
      const source = join(resolveDir, path).replace(/\.js$/, '.ts')
      return existsSync(source) ? { path: source, sideEffects: false } : undefined
    })
  }
}

/**
 * An esbuild plugin that shortens the generated codecs, which nobody reads. It also leaves them out of a source map, two thirds of which they
 * would be, by mapping only their start.
 */
const compactCodecs = {
  name: 'compact-codecs',
  setup(builder) {
    builder.onLoad({ filter: /wire.generated.[^.]+\.ts$/ }, async ({ path }) => {
      const { code } = await transform(readFileSync(path, 'utf8'), { loader: 'ts', minifySyntax: true })
      const map = { version: 3, sources: [basename(path)], sourcesContent: [''], mappings: 'AAAA' }
      const url = `data:application/json;base64,${btoa(JSON.stringify(map))}`
      return { contents: `${code}\n//# sourceMappingURL=${url}`, loader: 'js' }
    })
  }
}

await vendorEngines(root)

// Computed before the build and written after it, so that the next run rebuilds if this one is interrupted or a file is edited meanwhile.
const fingerprint = fingerprintOfInputs()
if (!existsSync(fingerprintFile) || readFileSync(fingerprintFile, 'utf8') !== fingerprint) {
  await bundle()
  writeFileSync(fingerprintFile, fingerprint)
}

/** Hashes the path, size and mtime of every input, so that even replacing a file with an older one changes the result. */
function fingerprintOfInputs() {
  const paths = INPUT_DIRECTORIES.flatMap(directory =>
    readdirSync(join(root, directory), { recursive: true }).map(path => join(directory, path))
  )
  const hash = createHash('sha256')
  for (const path of [...INPUT_FILES, ...paths.sort()]) {
    const stat = statSync(join(root, path), { throwIfNoEntry: false })
    if (stat?.isFile()) hash.update(`${path} ${stat.size} ${stat.mtimeMs}\n`)
  }
  return hash.digest('hex')
}

async function bundle() {
  const packages = filesNamed('plugins/add-ons', 'package.json')
  const entries = [
    'src/main',
    // The package's exports: `myelin/plugin` and `myelin/testing`.
    'src/plugin-api',
    'src/testing',
    // The kernel and the command line find these at run time.
    ...[
      ...filesNamed('plugins', 'index.ts'),
      ...filesNamed('plugins/add-ons', 'index.ts'),
      ...filesNamed('plugins/add-ons', 'properties.ts'),
      ...packages.flatMap(commandFilesOf)
    ].map(file => file.replace(/\.[jt]s$/, ''))
  ]
  rmSync(target, { recursive: true, force: true })
  const { metafile } = await build({
    absWorkingDir: root,
    metafile: true,
    entryPoints: Object.fromEntries(entries.map(entry => [entry, join(root, `${entry}.ts`)])),
    outdir: target,
    bundle: true,
    // Bundle shared code only once, so that services and classes are not duplicated.
    splitting: true,
    // Some modules resolve files relative to their own path. Putting the chunks in this directory keeps those paths valid.
    chunkNames: 'src/kernel/loader/[name]-[hash]',
    format: 'esm',
    platform: 'node',
    target: NODE_TARGET,
    minifyWhitespace: true,
    inject: ['./scripts/packaging/hot-globals.mjs'],
    // The package's main file is UMD, whose `require` calls esbuild cannot follow.
    alias: { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' },
    // Fastify loads these only for route schemas and `inject`, which the server does not use.
    external: ['@fastify/ajv-compiler', '@fastify/fast-json-stringify-compiler', 'light-my-request'],
    banner: REQUIRE_BANNER,
    logLevel: 'warning'
  })
  dropRedundantImports(metafile, root)
  // Node.js parses the nearest package.json for each import of a chunk, and a small one takes less time.
  writeFileSync(join(target, 'src/kernel/loader/package.json'), '{ "type": "module" }\n')
  cpSync(join(root, 'scripts/packaging/testing.cjs'), join(target, 'src/testing.cjs'))
  for (const file of packages) cpSync(join(root, file), join(target, file))
  await bundleClient()
  const demo = await build({
    absWorkingDir: root,
    metafile: true,
    entryPoints: { 'examples/university': join(root, 'examples/university/index.ts') },
    // The demo must run where only the server's package is installed.
    alias: { 'myelin-client': 'myelin/client' },
    outdir: target,
    bundle: true,
    external: ['myelin/client'],
    format: 'esm',
    platform: 'node',
    target: NODE_TARGET,
    logLevel: 'warning'
  })
  // A worker starts while a client waits, so it is one file with only the modules that it uses.
  const workerOptions = {
    absWorkingDir: root,
    metafile: true,
    outbase: root,
    outdir: target,
    bundle: true,
    plugins: [dropUnusedModules],
    format: 'esm',
    platform: 'node',
    target: NODE_TARGET,
    logLevel: 'warning'
  }
  const programs = [{ entryPoints: ['plugins/eventstore/read-workers/worker-main.ts'] }]
  for (const file of filesNamed('plugins/add-ons', 'bundle.mjs'))
    programs.push((await import(pathToFileURL(join(root, file)).href)).default)
  const built = await Promise.all(programs.map(options => build({ ...workerOptions, ...options })))
  const inputs = Object.assign({}, metafile.inputs, ...built.map(program => program.metafile.inputs))
  writeFileSync(
    join(target, 'THIRD-PARTY-LICENSES.txt'),
    licenseTexts([
      ...bundledLibraries({ inputs }, root),
      ...bundledLibraries(demo.metafile, root),
      copySwaggerUi(target)
    ])
  )
}

/** Returns the files with this name in the subdirectories of `parent`, which may not exist. */
function filesNamed(parent, name) {
  const directories = existsSync(join(root, parent)) ? readdirSync(join(root, parent)) : []
  return directories
    .map(directory => `${parent}/${directory}/${name}`)
    .filter(file => existsSync(join(root, file)))
}

function commandFilesOf(packageFile) {
  const { myelin } = JSON.parse(readFileSync(join(root, packageFile), 'utf8'))
  return Object.values(myelin?.commands ?? {}).map(file => posix.join(packageFile, '..', file))
}

/**
 * Builds `myelin/client` and `myelin-client`, which share no chunk with the server, and load their libraries as ordinary dependencies. The
 * ES module re-exports the CommonJS one, so that a process that uses both has one copy of the client's state.
 */
async function bundleClient() {
  const outfile = join(target, 'src/client.cjs')
  const { metafile } = await build({
    absWorkingDir: root,
    metafile: true,
    entryPoints: ['src/client/entry.ts'],
    outfile,
    bundle: true,
    packages: 'external',
    // Not minified, because Node.js applies a source map only with --enable-source-maps, and otherwise prints a line of this file.
    sourcemap: 'linked',
    plugins: [compactCodecs],
    format: 'cjs',
    platform: 'node',
    target: NODE_TARGET,
    logLevel: 'warning',
    logOverride: { 'empty-import-meta': 'error' }
  })
  const foreign = Object.keys(metafile.inputs).filter(
    path => !/^src\/(client|wire\/generated|wire\/http2)\//.test(path)
  )
  if (foreign.length > 0) throw new Error(`The client must not import the server: ${foreign.join(', ')}`)
  const names = Object.keys(createRequire(import.meta.url)(outfile))
  writeFileSync(join(target, 'src/client.js'), `export {\n  ${names.join(',\n  ')}\n} from './client.cjs'\n`)
}
