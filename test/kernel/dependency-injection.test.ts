import t from 'tap'
import { inject, injectable } from '../../src/kernel/di/decorators.js'
import { serviceName, tokenName } from '../../src/kernel/di/token.js'
import {
  all,
  type Binding,
  contribute,
  extensionPoint,
  Logger,
  lazy,
  optional,
  type Plugin,
  provide,
  token
} from '../../src/kernel/index.js'
import { Settings } from '../../src/plugin-api.js'
import { TestKernel } from '../../src/testing.js'

interface Engine {
  readonly name: string
}
const Engine = token<Engine>('test/Engine@1')
const Wheel = token<string>('test/Wheel@1')
const Point = extensionPoint<string>('test/Point@2')

function plugin(name: string, services: readonly Binding[], fields: Partial<Plugin> = {}): Plugin {
  return { name, version: '1.0.0', kernel: '*', services, ...fields }
}

async function start(...plugins: Plugin[]): Promise<TestKernel> {
  const kernel = await TestKernel.start({ plugins })
  t.teardown(() => kernel.stop())
  return kernel
}

t.test('a service is created on first use, and only once', async t => {
  let made = 0
  const { resolve } = await start(plugin('a', [provide(Engine, {}, () => ({ name: `engine ${++made}` }))]))
  t.equal(made, 0)
  const first: Engine = resolve(Engine)
  t.equal(resolve(optional(Engine)), first)
  t.equal(resolve(lazy({ engine: Engine }))().engine, first)
  t.equal(made, 1)
})

t.test('tokens with equal names are equal, and kernels share no services', async t => {
  const one = await start(plugin('a', [provide(Wheel, {}, () => 'round')]))
  const other = await start()
  t.equal(one.resolve(token<string>('test/Wheel@1')), 'round')
  t.equal(other.resolve(optional(Wheel)), undefined)
  t.throws(() => other.resolve(Wheel), { code: 'KERNEL_SERVICE_UNKNOWN', message: /the service Wheel/ })
})

t.test('contributions are in startup order, are created once, and may be withheld', async t => {
  let made = 0
  const named = (name: string) => contribute(Point, {}, () => name + ++made)
  const { resolve } = await start(
    plugin('late', [named('c'), contribute(Point, Wheel)]),
    plugin('early', [
      named('a'),
      contribute(Point, {}, () => false),
      named('b'),
      provide(Wheel, {}, () => 'w')
    ])
  )
  t.same(resolve(all(Point)), ['a1', 'b2', 'c3', 'w'])
  t.same(resolve(all(Point)), ['a1', 'b2', 'c3', 'w'])
  t.strictSame(resolve(all(extensionPoint('test/Nobody@1'))), [])
})

t.test('a class is private to the plugin that provides it', async t => {
  class Counter {
    count = 0
  }
  const counting = (name: string) =>
    plugin(name, [
      provide(Counter, {}, () => new Counter()),
      contribute(Point, Counter, counter => `${name}${++counter.count}`),
      contribute(Point, Counter, counter => `${name}${++counter.count}`)
    ])
  const { resolve } = await start(counting('a'), counting('b'))
  t.same(resolve(all(Point)), ['a1', 'a2', 'b1', 'b2'])
  t.throws(() => resolve(Counter), { code: 'KERNEL_SERVICE_UNKNOWN' })
  await t.rejects(start(counting('a'), plugin('thief', [], { inject: Counter })), {
    code: 'KERNEL_DEPENDENCY_INVALID',
    message: /thief has an error in inject: the plugin does not provide the class Counter\. Add provide/
  })
})

@injectable()
class Car implements Engine {
  constructor(
    @inject(Wheel) readonly name: string,
    @inject(all(Point)) readonly points: readonly string[],
    @inject(optional(token<number>('test/Absent@1'))) readonly absent: number | undefined,
    @inject(lazy(Engine)) readonly self: () => Engine,
    @inject(Logger) readonly log: Logger
  ) {}
}

t.test('constructor parameters are injected from the container of the providing plugin', async t => {
  const user = plugin('user', [], { inject: Engine, start: car => (car as unknown as Car).log.info('honk') })
  const parts = plugin('parts', [provide(Wheel, {}, () => 'round'), contribute(Point, {}, () => 'p')])
  const kernel = await start(user, plugin('cars', [provide(Engine, Car)]), parts)
  const car = kernel.resolve(Engine) as Car
  t.strictSame([car.name, car.points, car.absent], ['round', ['p'], undefined])
  t.equal(car.self(), car)
  t.match(kernel.log.at(-1), { message: 'honk', logger: 'io.axoniq.axonserver.plugin.cars' })
})

t.test('a missing constructor dependency fails the start, although nothing has used the class', async t => {
  await t.rejects(start(plugin('cars', [provide(Engine, Car)])), {
    code: 'KERNEL_SERVICE_MISSING',
    message: /Plugin cars requires the service Wheel, but no loaded plugin provides it\. Add a plugin/
  })
})

t.test('the compiler checks the types of dependencies', async t => {
  @injectable()
  class Mistyped {
    constructor(
      // @ts-expect-error
      @inject(Wheel) readonly wheel: number,
      // @ts-expect-error
      @inject(optional(Wheel)) readonly spare: string
    ) {}
  }
  // @ts-expect-error
  provide(Engine, Mistyped)
  // @ts-expect-error
  provide(Engine, Wheel, wheel => ({ name: wheel.length }))
  // @ts-expect-error
  contribute(Wheel, {}, () => 'a')
  // @ts-expect-error
  provide(Point, {}, () => 'a')
  // @ts-expect-error
  provide(Wheel, { points: Point }, () => 'a')
  t.pass()
})

t.test('a wrong declaration fails the start with the plugin, the token and a remedy', async t => {
  const untyped = { provide, contribute, all, optional } as unknown as Record<
    'provide' | 'contribute' | 'all' | 'optional',
    (...args: unknown[]) => Binding
  >
  @injectable()
  class HalfDecorated {
    constructor(
      @inject(Wheel) readonly wheel: string,
      readonly forgotten: string
    ) {}
  }
  const create = () => 'x'
  const mistakes: [Binding, RegExp][] = [
    [untyped.provide(undefined, {}, create), /services\[0\]: undefined is not a token\. Import the token/],
    [untyped.provide('Wheel', {}, create), /'Wheel' is not a token/],
    [untyped.provide(Point, {}, create), /provide\(Point\): Point is an extension point\. Use contribute/],
    [untyped.contribute(Wheel, {}, create), /Wheel is not an extension point\. Use provide/],
    [
      untyped.contribute(Point, create),
      /third argument is not a factory function\. Write contribute\(Point, /
    ],
    [untyped.contribute(Point, {}, { name: 'x' }), /third argument is not a factory function/],
    [untyped.provide(Wheel, { log: undefined }, create), /provide\(Wheel\)\.log: undefined is not a token/],
    [untyped.provide(Wheel, [Logger], create), /is not a token/],
    [untyped.provide(Wheel, { points: Point }, create), /Inject all\(Point\)/],
    [untyped.provide(Wheel, untyped.optional(Point), create), /Inject all\(Point\)/],
    [untyped.provide(Wheel, untyped.all(Engine), create), /Engine is not an extension point\. Remove all/],
    [untyped.provide(Wheel, untyped.all(null), create), /all\(\) was given null/],
    [untyped.provide(Wheel, HalfDecorated), /parameter 2 of HalfDecorated: undefined is not a token/]
  ]
  for (const [binding, message] of mistakes)
    await t.rejects(start(plugin('careless', [binding])), { code: 'KERNEL_DEPENDENCY_INVALID', message })
  await t.rejects(start(plugin('twice', [provide(Wheel, {}, create), provide(Wheel, {}, create)])), {
    code: 'KERNEL_SERVICE_BOUND_TWICE',
    message: /twice provides the service Wheel twice/
  })
})

t.test('a failing factory is blamed on its own plugin, also through a constructor', async t => {
  const failures: [(settings: Settings) => unknown, RegExp][] = [
    [settings => settings.string('wheels.siez'), /unknown property wheels.siez/],
    [() => {}, /returned undefined\. To return an object literal/],
    [() => Promise.reject(new Error('unhandled')), /returned a promise/]
  ]
  for (const [create, reason] of failures) {
    const wheels = plugin('wheels', [provide(Wheel, Settings, create as () => string)])
    const error = await start(wheels, plugin('cars', [provide(Engine, Car)], { inject: Engine })).catch(
      e => e
    )
    t.match(error, { code: 'KERNEL_SERVICE_FAILED', message: /Plugin wheels failed to create Wheel: / })
    t.match(error.message, reason)
    t.type(error.cause, Error)
  }
})

t.test('a factory that threw is called again, and does not taint later errors', async t => {
  let tries = 0
  const fail = (message: string) => {
    throw new Error(message)
  }
  const { resolve } = await start(
    plugin('a', [
      provide(Wheel, {}, () => (++tries === 1 ? fail('flat') : 'round')),
      provide(Engine, {}, () => fail('stalled'))
    ])
  )
  t.throws(() => resolve(Wheel), { message: /Wheel: flat/ })
  t.throws(() => resolve(Engine), { message: /Engine: stalled/ })
  t.equal(resolve(Wheel), 'round')
})

t.test('services that depend on each other cause an error that shows the cycle', async t => {
  const services = [provide(Engine, Car), provide(Wheel, Engine, engine => engine.name)]
  await t.rejects(start(plugin('loop', services, { inject: Wheel })), {
    code: 'KERNEL_SERVICE_CIRCULAR',
    message: /plugin loop depends on itself: Wheel -> Engine -> Car -> Wheel/
  })
})

t.test('the cluster does not start without routing', async t => {
  const withoutRouting = [
    'journal',
    'peers',
    'raft',
    'rocksdb',
    'interceptors',
    'eventstore',
    'messaging',
    'cluster'
  ]
  await t.rejects(TestKernel.start({ plugins: withoutRouting }), {
    code: 'KERNEL_SERVICE_MISSING',
    message: /cluster requires the service ContextGate/
  })
})

t.test('tokens have a short name for operators and a full name for messages', async t => {
  t.equal(serviceName(Point), 'Point')
  t.equal(tokenName(Point), 'test/Point@2')
})
