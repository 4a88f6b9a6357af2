import { join } from 'node:path'
import t, { type Test } from 'tap'
import { checkServerConfiguration } from '../../src/kernel/check-server.js'
import { loadPlugins } from '../../src/kernel/loader/load-plugins.js'
import { checkManifest } from '../../src/kernel/loader/manifest-check.js'
import { readPluginPackageJson } from '../../src/kernel/loader/package-file.js'
import type { Product } from '../../src/kernel/product.js'
import { repository } from '../support/repository.js'
import { testDirectory } from '../support/test-directory.js'

const fixtures = join(repository, 'test', 'kernel', 'fixtures')
const product: Product = { name: 'Myelin', version: '0.2.7', directory: repository }

interface Where {
  readonly cwd?: string
  readonly builtIn?: string
  readonly path?: readonly string[]
}

function load(list: readonly string[], { cwd = fixtures, builtIn = '/nowhere', path = [] }: Where = {}) {
  return loadPlugins(list, { builtIn: [builtIn], cwd, path }, product)
}

async function names(list: readonly string[], where?: Where): Promise<string[]> {
  return (await load(list, where)).map(({ plugin }) => plugin.name)
}

t.test('config check reports a missing plugin as an error', async t => {
  const { text, exitCode } = await checkServerConfiguration({
    argv: ['--myelin.plugins=plugins/a'],
    env: {},
    cwd: fixtures
  })
  t.match(text, /^Errors:\n.*Plugin plugins\/a was not found.*must start with \.\//)
  t.match(text, /1 error, 0 warnings\.\n$/)
  t.equal(exitCode, 1)
})

t.test('loads ES modules and CommonJS plugins in list order', async t => {
  t.same(await names(['./cjs', './esm', './compiled-cjs']), ['cjs', 'esm', 'compiled-cjs'])
})

t.test('a plugin path may be absolute, and may be a file', async t => {
  t.same(await names([join(fixtures, 'esm')]), ['esm'])
  t.same(await names(['./esm/index.js']), ['esm'])
  t.same(await names(['../esm'], { cwd: join(fixtures, 'cjs') }), ['esm'])
})

t.test('a package that makes npm fetch myelin from a registry is refused', async t => {
  const packageWith = (fields: object) =>
    testDirectory(t, {
      'package.json': JSON.stringify(fields),
      'index.mjs': `export default { name: 'moon', version: '1.0.0', kernel: '*' }`
    })
  for (const field of ['dependencies', 'optionalDependencies', 'peerDependencies'])
    await refuses(t, packageWith({ [field]: { myelin: '*' } }), 'KERNEL_PLUGIN_FETCHES_MYELIN', /"engines"/)
  t.same(
    await names([
      packageWith({ dependencies: { myelin: 'file:../myelin.tgz' }, devDependencies: { myelin: '*' } })
    ]),
    ['moon']
  )
})

t.test('package.json names the entry file, and optional peer dependencies may be missing', async t => {
  t.same(await names(['./own-scope', './optional-peer']), ['own-scope', 'optional-peer'])
})

t.test('a bare name resolves to a built-in plugin first, then to a package', async t => {
  const plugin = (name: string) => ({
    'package.json': '{ "type": "module" }',
    'index.js': `export default { name: '${name}', version: '1.0.0', kernel: '*' }`
  })
  const root = t.testdir({
    builtIn: { rest: plugin('built-in rest') },
    cwd: {
      node_modules: {
        rest: plugin('other-rest'),
        near: plugin('near'),
        '@acme': { audit: plugin('@acme/audit') }
      },
      work: {}
    },
    extra: { near: plugin('far'), loose: plugin('loose'), node_modules: { installed: plugin('installed') } }
  })
  const where = { cwd: join(root, 'cwd', 'work'), builtIn: join(root, 'builtIn'), path: ['../../extra'] }
  await t.rejects(load(['rest'], where), { code: 'KERNEL_PLUGIN_MANIFEST' }, 'the built-in plugin was chosen')
  t.same(await names(['near', '@acme/audit', 'loose', 'installed'], where), [
    'near',
    '@acme/audit',
    'loose',
    'installed'
  ])
})

t.test('the origin of a plugin says where it was loaded from', async t => {
  const root = t.testdir({
    mine: { 'index.mjs': `export default { name: 'mine', version: '1.0.0', kernel: '*' }` }
  })
  const [builtIn] = await load(['esm'], { builtIn: fixtures })
  const [directory] = await load(['./mine'], { cwd: root })
  t.equal(builtIn?.origin, 'built-in')
  t.equal(directory?.origin, join(root, 'mine'))
})

t.test('each load error has its own code and message', async t => {
  const dirs = t.testdir({
    'broken-syntax': {
      'package.json': '{ "type": "module" }',
      'index.js': 'export default {\n  name: "x",,\n}\n'
    },
    'broken-link': {
      'package.json': '{ "type": "module" }',
      'index.js': 'import { nothing } from "node:fs"\n'
    },
    'broken-package': { 'package.json': '{ "name": ' },
    'empty-directory': {}
  })
  await refuses(
    t,
    './nowhere',
    'KERNEL_PLUGIN_NOT_FOUND',
    /Plugin .\/nowhere was not found. Searched: .*nowhere/
  )
  await refuses(t, 'rokcsdb', 'KERNEL_PLUGIN_NOT_FOUND', /\/nowhere\/rokcsdb, .*node_modules\/rokcsdb/)
  await refuses(t, '@acme/../../etc', 'KERNEL_PLUGIN_NOT_FOUND', /neither a path nor a valid package name/)
  await refuses(
    t,
    './empty-directory',
    'KERNEL_PLUGIN_EMPTY',
    /has no code to load: .*index.js does not exist/,
    dirs
  )
  await refuses(t, './wrong-entry', 'KERNEL_PLUGIN_EMPTY', /wrong-entry\/dist\/index.js does not exist/)
  await refuses(
    t,
    './broken-package',
    'KERNEL_PLUGIN_PACKAGE',
    /package.json of plugin .\/broken-package/,
    dirs
  )
  await refuses(
    t,
    './missing-peer',
    'KERNEL_PLUGIN_PEER_MISSING',
    /requires the package no-such-package-anywhere/
  )
  await refuses(
    t,
    './broken-syntax',
    'KERNEL_PLUGIN_SYNTAX',
    /Unexpected token.*broken-syntax\/index.js.*node --check/,
    dirs
  )
  await refuses(t, './broken-link', 'KERNEL_PLUGIN_SYNTAX', /cannot be parsed or linked.*nothing/, dirs)
  await refuses(t, './throws-on-import', 'KERNEL_PLUGIN_IMPORT', /failed to load.*the moon is full/)
  await refuses(t, './missing-import', 'KERNEL_PLUGIN_IMPORT', /no-such-package-anywhere/)
  await refuses(t, './no-default', 'KERNEL_PLUGIN_EXPORT', /has no default export/)
  await refuses(t, './empty-cjs', 'KERNEL_PLUGIN_EXPORT', /module.exports = definePlugin/)
  await refuses(
    t,
    './wrong-range',
    'KERNEL_PLUGIN_VERSION',
    /built for Myelin >=99, but this is Myelin 0.2.7/
  )
  await refuses(t, './wrong-peer', 'KERNEL_PLUGIN_VERSION', /built for Myelin \^99.0.0/)
})

const accepts = (version: string, kernel: string) =>
  loadPlugins(
    [{ name: 'moon', version: '1.0.0', kernel }],
    { builtIn: [], cwd: fixtures, path: [] },
    { ...product, version }
  ).then(
    () => true,
    error => (error.code === 'KERNEL_PLUGIN_VERSION' ? false : Promise.reject(error))
  )

t.test('a prerelease of Myelin satisfies the same ranges as its release', async t => {
  for (const version of ['1.0.0', '1.0.0-dev', '1.0.0-rc.1+build-7']) {
    for (const range of ['^1.0.0', '~1.0.0', '>=1.0.0', '1.0.0', '^1.0.0-dev', '^1.0.0-rc.1', '*'])
      t.equal(await accepts(version, range), true, `${version} is in ${range}`)
    for (const range of ['^2.0.0', '>1.0.0', '^1.0.1'])
      t.equal(await accepts(version, range), false, `${version} is not in ${range}`)
  }
})

t.test('a plugin for the previous release is loaded, and one for an older release is not', async t => {
  for (const range of ['^0.5.0', '0.5.0', '>=0.4.0 <1']) t.equal(await accepts('1.0.0', range), true, range)
  for (const range of ['^0.4.0', '<0.5.0']) t.equal(await accepts('1.0.0', range), false, range)
})

t.test('the error for an invalid manifest lists all of its problems', async t => {
  const error = await failure(['./bad-manifest'])
  t.match(error, { code: 'KERNEL_PLUGIN_MANIFEST' })
  for (const fault of [
    /name must be a name/,
    /version must be a non-empty string/,
    /kernel must be a version range/,
    /services must be an array of results of provide/,
    /strat is not a known field/
  ])
    t.match(error.message, fault)
})

t.test('rejects an export that is not a complete plugin object', async t => {
  for (const wrong of [
    7,
    'rest',
    null,
    { name: 'x' },
    { name: 'x', version: '1', kernel: '*', config: [{ name: 'a' }] },
    { name: 'x', version: '1', kernel: '*', startDeadlineMs: 0 }
  ])
    await t.rejects(
      loadPlugins([wrong as never], { builtIn: [], cwd: '/', path: [] }, product),
      JSON.stringify(wrong)
    )
})

t.test('rejects two plugins with the same name, wherever they were loaded from', async t => {
  const error = await failure(['./esm', './same-name'])
  t.match(error, {
    code: 'KERNEL_PLUGIN_DUPLICATE',
    message: /are named esm: .*fixtures\/esm and .*fixtures\/same-name/
  })
  t.match(await failure(['./esm', './esm']), { code: 'KERNEL_PLUGIN_DUPLICATE' })
})

async function refuses(
  t: Test,
  plugin: string,
  code: string,
  message: RegExp,
  cwd = fixtures
): Promise<void> {
  await t.rejects(load([plugin], { cwd }), { code, message }, `${plugin}: ${code}`)
}

async function failure(list: readonly string[]): Promise<Error> {
  try {
    await load(list)
  } catch (error) {
    return error as Error
  }
  throw new Error('expected the plugin to be rejected')
}

t.test('rejects an export, property lists and commands of the wrong type', async t => {
  const check = (exported: unknown) => () => checkManifest(exported, { specifier: 'a', file: 'a.js' })
  const valid = { name: 'a', version: '1.0.0', kernel: '*', owns: ['a.'] }
  t.doesNotThrow(check(valid))
  t.throws(check('a'), /the export must be an object/)
  t.throws(
    check({ ...valid, owns: [1], config: [null] }),
    /owns must be an array .*config has invalid property declarations \(item 0: name must be/
  )
  const directory = t.testdir({ 'package.json': '{"myelin":{"commands":{"Moon":"./moon.js"}}}' })
  t.throws(() => readPluginPackageJson(directory, 'a'), /must map lowercase command names/)
})
