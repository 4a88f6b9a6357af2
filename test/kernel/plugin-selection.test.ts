import * as fc from 'fast-check'
import t from 'tap'
import type { ExtensionPoint, Token } from '../../src/kernel/di/token.js'
import {
  all,
  contribute,
  defaultPlugins,
  extensionPoint,
  lazy,
  optional,
  provide,
  token
} from '../../src/kernel/index.js'
import { readPluginList } from '../../src/kernel/loader/plugin-list.js'
import { orderPlugins } from '../../src/kernel/loader/plugin-order.js'
import { collectPluginProperties } from '../../src/kernel/loader/property-claims.js'
import { checkDependencies, selectServiceProviders } from '../../src/kernel/loader/provider-selection.js'
import type { Plugin } from '../../src/kernel/plugin.js'

const A = token('test/A@1')
const B = token('test/B@1')
const C = token('test/C@1')
const Point = extensionPoint('test/Point@1')
const Log = token('test/Log@1')

type Tokens = readonly Token<unknown>[]
type Points = readonly ExtensionPoint<unknown>[]

interface Relations extends Pick<Plugin, 'config' | 'owns' | 'inject'> {
  readonly provides?: Tokens
  readonly requires?: Tokens
  readonly optional?: Tokens
  readonly contributes?: Points
  readonly collects?: Points
}

function plugin(name: string, relations: Relations = {}): Plugin {
  const {
    provides = [],
    requires = [],
    optional: uses = [],
    contributes = [],
    collects = [],
    ...fields
  } = relations
  return {
    name,
    version: '1.0.0',
    kernel: '*',
    services: [
      ...provides.map(service => provide(service, {}, () => name)),
      ...contributes.map(point => contribute(point, {}, () => name))
    ],
    inject: Object.fromEntries([...requires, ...uses.map(optional), ...collects.map(all)].entries()),
    ...fields
  }
}

function order(plugins: readonly Plugin[], named: Record<string, string> = {}): string[] {
  const choice = selectServiceProviders(plugins, new Map(Object.entries(named)))
  checkDependencies(choice, new Set([Log]))
  return orderPlugins(choice).map(({ name }) => name)
}

t.test('providers come before the plugins that need them, and the rest in the order of the list', async t => {
  const plugins = [
    plugin('z'),
    plugin('needs-a', { requires: [A, Log] }),
    plugin('y'),
    plugin('uses-b', { optional: [B, C] }),
    plugin('has-a', { provides: [A] }),
    plugin('has-b', { provides: [B], requires: [A] })
  ]
  t.same(order(plugins), ['z', 'has-a', 'needs-a', 'y', 'has-b', 'uses-b'])
})

t.test('plugins that contribute to a service come before the plugin that collects them', async t => {
  const plugins = [
    plugin('server', { collects: [Point], contributes: [Point] }),
    plugin('one', { contributes: [Point] }),
    plugin('two', { contributes: [Point], requires: [A] }),
    plugin('a', { provides: [A] })
  ]
  t.same(order(plugins), ['one', 'a', 'two', 'server'])
})

t.test('a plugin may require a service that it provides itself', async t => {
  t.same(order([plugin('self', { provides: [A], requires: [A] })]), ['self'])
})

t.test('every provider comes before its consumers, in any acyclic set of plugins', async t => {
  const edges = fc.array(fc.tuple(fc.nat(9), fc.nat(9)), { maxLength: 25 })
  const property = fc.property(
    edges,
    fc.shuffledSubarray([...Array(10).keys()], { minLength: 10 }),
    (pairs, shuffle) => {
      const tokens = shuffle.map(i => token(`test/T${i}@1`))
      const requires = new Map<number, ReturnType<typeof token>[]>()
      // Edges lead only from higher to lower numbers, so the graph is acyclic.
      for (const [a, b] of pairs) {
        if (a !== b)
          requires.set(Math.max(a, b), [...(requires.get(Math.max(a, b)) ?? []), tokens[Math.min(a, b)]!])
      }
      const plugins = shuffle.map(i =>
        plugin(`p${i}`, { provides: [tokens[i]!], requires: requires.get(i) ?? [] })
      )
      const ordered = order(plugins).map(name => tokens[Number(name.slice(1))])
      const isAfterProviders = (i: number) =>
        (requires.get(i) ?? []).every(required => ordered.indexOf(required) < ordered.indexOf(tokens[i]))
      return ordered.length === plugins.length && shuffle.every(isAfterProviders)
    }
  )
  t.doesNotThrow(() => fc.assert(property))
})

t.test('the error for a circular dependency shows the whole cycle and its services', async t => {
  const plugins = [
    plugin('start', { requires: [A] }),
    plugin('a', { provides: [A], requires: [B] }),
    plugin('b', { provides: [B], collects: [Point] }),
    plugin('c', { contributes: [Point], optional: [A] })
  ]
  t.throws(() => order(plugins), {
    code: 'KERNEL_PLUGIN_CYCLE',
    message:
      /circular dependency: a -> b -> c -> a \(a requires B from b, b collects Point from c, c uses A from a\)/
  })
})

t.test('a required service without a provider is an error, an optional one is not', async t => {
  t.throws(() => order([plugin('lonely', { requires: [C] })]), {
    code: 'KERNEL_SERVICE_MISSING',
    message: /lonely requires the service C, but no loaded plugin provides it/
  })
  t.same(order([plugin('lonely', { optional: [C] })]), ['lonely'])
})

t.test('a lazy dependency breaks a cycle, but must still have a provider', async t => {
  const early = plugin('early', { provides: [A], inject: lazy({ b: B, contributions: all(Point) }) })
  const late = plugin('late', { provides: [B], requires: [A], contributes: [Point] })
  t.same(order([late, early]), ['early', 'late'])
  t.throws(() => order([early]), { code: 'KERNEL_SERVICE_MISSING', message: /early requires the service B/ })
})

t.test('a plugin that was built for another major version of a token is rejected, not ignored', async t => {
  const server = plugin('server', { provides: [A], collects: [Point] })
  const mistakes: [Relations, RegExp][] = [
    [{ requires: [token('test/A@2')] }, /built for test\/A@2, but this server has test\/A@1/],
    [{ optional: [token('test/A@2')] }, /built for test\/A@2/],
    [{ contributes: [extensionPoint('test/Point@0')] }, /built for test\/Point@0, but .* test\/Point@1/]
  ]
  for (const [relations, message] of mistakes)
    t.throws(() => order([server, plugin('other', relations)]), { code: 'KERNEL_SERVICE_VERSION', message })
  t.same(
    order([plugin('unheard', { contributes: [Point] })]),
    ['unheard'],
    'nobody has to collect a contribution'
  )
})

t.test('a plugin cannot provide the services of the kernel', async t => {
  t.throws(() => order([plugin('usurper', { provides: [Log] })]), {
    code: 'KERNEL_SERVICE_RESERVED',
    message: /usurper.*Log/
  })
})

t.test('two providers of one service are an error until a property chooses one', async t => {
  const plugins = [
    plugin('mine', { provides: [A] }),
    plugin('theirs', { provides: [A] }),
    plugin('user', { requires: [A] })
  ]
  t.throws(() => order(plugins), {
    code: 'KERNEL_SERVICE_AMBIGUOUS',
    message:
      /service A is provided by mine and theirs. Choose one provider, for example: myelin.services.A=mine/
  })
  t.same(order(plugins, { A: 'theirs' }), ['theirs', 'user'])
  t.same(order(plugins, { a: 'mine' }), ['mine', 'user'], 'environment variables are not case-sensitive')
  t.same(order(plugins, { 'test/A@1': 'mine' }), ['mine', 'user'], 'the long name of the service')
})

t.test('a property that chooses a plugin that does not provide the service is an error', async t => {
  const plugins = [plugin('mine', { provides: [A] })]
  t.throws(() => order(plugins, { A: 'yours' }), {
    code: 'KERNEL_SERVICE_CHOICE',
    message: /It is provided by mine/
  })
  t.throws(() => order(plugins, { Typo: 'mine' }), {
    code: 'KERNEL_SERVICE_CHOICE',
    message: /no loaded plugin/
  })
})

t.test('a replaced plugin is excluded, unless another plugin needs one of its other services', async t => {
  const both = plugin('both', { provides: [A, B], contributes: [Point] })
  const rival = plugin('rival', { provides: [A] })
  const usesA = plugin('uses-a', { requires: [A] })
  const usesB = plugin('uses-b', { optional: [B] })
  t.same(order([both, rival, usesA], { A: 'rival' }), ['rival', 'uses-a'])
  t.same(order([both, rival, usesA, usesB], { A: 'rival' }), ['both', 'rival', 'uses-a', 'uses-b'])
})

t.test('excluding a replaced plugin can make another plugin unnecessary', async t => {
  const plugins = [
    plugin('old-a', { provides: [A, C], requires: [B] }),
    plugin('old-b', { provides: [B, token('test/D@1')] }),
    plugin('new-a', { provides: [A] }),
    plugin('new-d', { provides: [token('test/D@1')] }),
    plugin('user', { requires: [A] })
  ]
  t.same(order(plugins, { A: 'new-a', D: 'new-d' }), ['new-a', 'new-d', 'user'])
})

t.test('two plugins cannot declare the same property', async t => {
  const declare = (name: string, property: string) =>
    plugin(name, { config: [{ name: property, type: 'string', default: null, doc: 'x' }] })
  t.equal(collectPluginProperties([declare('a', 'a.file'), declare('b', 'b.file')]).length, 2)
  const clash = (plugins: Plugin[], message: RegExp) =>
    t.throws(() => collectPluginProperties(plugins), { code: 'KERNEL_PROPERTY_CLASH', message })
  clash(
    [declare('a', 'x.file-name'), declare('b', 'x.fileName')],
    /x.fileName of plugin b already belongs to a/
  )
  clash(
    [declare('a', 'axoniq.axonserver.port')],
    /axoniq.axonserver.port of plugin a already belongs to Myelin/
  )
  clash([declare('a', 'logging.file')], /belongs to Myelin/)
  clash(
    [plugin('a', { owns: ['server.ssl.'] }), plugin('b', { owns: ['server.ssl.key-store'] })],
    /server.ssl.key-store of plugin b/
  )
})

t.test('a list with + or - prefixes modifies the default list', async t => {
  t.strictSame(readPluginList(['+./a.js', './b.js', '+rest']), {
    entries: [...defaultPlugins(), './a.js', './b.js']
  })
  t.strictSame(readPluginList(['-rocksdb']), {
    entries: defaultPlugins().filter(name => name !== 'rocksdb'),
    removalHint: 'myelin.plugins currently removes rocksdb.'
  })
  t.throws(() => readPluginList(['-rockdb']), {
    message: /tries to remove rockdb, which is not one of clients, grpc/
  })
})

t.test('a list without prefixes causes a warning that names the omitted built-in plugins', async t => {
  const entries = [...defaultPlugins().filter(name => name !== 'tls'), './a.js']
  t.match(readPluginList(entries), { entries, advice: 'add tls to the list, or set myelin.plugins=+./a.js' })
  t.equal(readPluginList(defaultPlugins()).advice, undefined)
})
