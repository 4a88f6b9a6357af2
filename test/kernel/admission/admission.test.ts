import t from 'tap'
import {
  AdmissionControl,
  ManualClock,
  type Owner,
  type Reservation,
  type SharedResource,
  UNAUTHENTICATED
} from '../../../src/kernel/index.js'
import { Random } from '../../hostile/support/random.js'
import { exhaust, identifiedOwner, MIB, smallAdmission, testOwner } from '../../support/admission.js'

const owner = (context: string, caller: string, client: string): Owner => ({ context, caller, client })

function setUp() {
  const clock = new ManualClock()
  const warnings: unknown[] = []
  const log = { warn: (fields: unknown) => void warnings.push(fields) }
  const admission = new AdmissionControl({ memoryBytesMax: 1024 * MIB, clock, log })
  const metric = (name: string, context?: string) =>
    [...admission.measurements()].find(
      one => one.name === `myelin.admission.${name}` && one.tags?.context === context
    )?.value
  return { admission, memory: admission.memory, clock, warnings, metric }
}

t.test(
  'a client, a caller and a context each get their share, and a refusal names the one that is used up',
  async t => {
    const { memory } = setUp()
    const levels = [
      [
        owner('shop', 'app', 'a'),
        512,
        /^Client a has .*512 MB allowed.*1024 MB \(myelin.admission.memory-max\).*50%.*client-percent/
      ],
      [owner('shop', 'app', 'b'), 614, /^Caller app has .*caller-percent/],
      [owner('shop', 'other app', 'c'), 768, /^Context shop has .*context-percent/],
      [owner('bank', 'app', 'd'), 768 + 128, /^Client d has/]
    ] as const
    for (const [who, totalMebibytes, message] of levels) {
      const reservation = memory.reserve(who)
      exhaust(reservation)
      t.equal(Math.floor(memory.used / MIB), totalMebibytes)
      t.match(reservation.refuse(1), message)
    }
  }
)

t.test('light clients are still served when their caller is full, but only up to its ceiling', async t => {
  const { memory } = setUp()
  for (const client of ['a', 'b']) exhaust(memory.reserve(owner('shop', 'app', client)))
  const amounts = ['c', 'd', 'e', 'f', 'g'].map(client =>
    exhaust(memory.reserve(owner('shop', 'app', client)))
  )
  t.same(amounts, [64 * MIB, 64 * MIB, 64 * 1024, 64 * 1024, 64 * 1024])
})

t.test('an identified caller has one share, in however many contexts it works', async t => {
  const { admission, memory } = setUp()
  const contexts = ['shop', 'bank', '<app>']
  const held = contexts.map(context => memory.reserve(identifiedOwner('app', context)))
  for (const reservation of held) while (reservation.tryCharge(100 * MIB));
  t.equal(memory.used / MIB, 600)
  t.match(held[1]!.refuse(100 * MIB), /^Caller app has .*600 MB in use, 614 MB allowed/)
  held[0]!.close()
  t.ok(held[2]!.tryCharge(300 * MIB), 'what it releases in one context is free in the others')

  const connections = admission.slots({ name: 'connections', max: 100 })
  const slots = Array.from({ length: 100 }, (_, i) => identifiedOwner('app', contexts[i % 3], `${i}`))
  t.equal(slots.filter(owner => connections.reserve(owner).tryCharge(1)).length, 60)
})

/** Opens evictable reservations of one size, each on a connection of its own, until one is refused or `count` are open. */
function flood(memory: SharedResource, ownerOf: (i: number) => Owner, bytes: number, count = 50_000) {
  const open: Reservation[] = []
  for (let i = 0; i < count; i++) {
    const reservation = memory.reserve(ownerOf(i))
    reservation.onEvict(() => {})
    if (!reservation.tryCharge(bytes)) break
    open.push(reservation)
  }
  return open
}

t.test('small connections in many contexts take a caller no further than its ceiling', async t => {
  const { memory } = setUp()
  flood(memory, i => identifiedOwner('app', `context ${i % 50}`, `${i}`), 60 * 1024, 20_000)
  await Promise.resolve()
  t.equal(Math.floor(memory.used / MIB), 614 + 64)
})

const FLOODS: Record<string, (tenant: number, i: number) => Owner> = {
  'one context each': (tenant, i) => identifiedOwner(`app ${tenant}`, `context ${tenant}`, `${i}`),
  'many callers in each context': (tenant, i) => identifiedOwner(`app ${tenant} ${i}`, `context ${tenant}`),
  'many contexts for each caller': (tenant, i) => identifiedOwner(`app ${tenant}`, `context ${tenant} ${i}`),
  "the light caller's context": (tenant, i) => identifiedOwner(`app ${tenant}`, 'shop', `${i}`)
}
for (const [name, ownerOf] of Object.entries(FLOODS))
  t.test(`heavy owners are evicted before a light one is refused: ${name}`, async t => {
    const { memory } = setUp()
    const heavy = Array.from({ length: 30 }, (_, tenant) => flood(memory, i => ownerOf(tenant, i), MIB))
    await Promise.resolve()
    const light = memory.reserve(identifiedOwner('light', 'shop'))
    light.onEvict(() => t.fail('the light owner was evicted'))
    for (let i = 0; i < 6; i++) {
      t.ok(light.tryCharge(10 * MIB))
      await Promise.resolve()
    }
    t.ok(light.borrow(MIB, () => {}).isGranted, 'it can read too')
    t.ok(memory.used <= (1024 + 128 + 1) * MIB)
    t.same(
      heavy.flatMap((open, tenant) => (open.some(({ isClosed }) => isClosed) ? tenant : [])),
      [0],
      'only the heaviest has lost anything'
    )
  })

t.test('owners of similar weight, and unauthenticated ones, are refused and evict nobody', async t => {
  const { memory, metric } = setUp()
  flood(memory, i => testOwner(`${i}`), 10 * MIB)
  t.notOk(memory.reserve(testOwner('last')).fits(10 * MIB))
  const unauthenticated = flood(memory, i => testOwner(`${i}`, UNAUTHENTICATED), MIB)
  await Promise.resolve()
  t.ok(unauthenticated.length < 75)
  t.notOk(metric('evicted', 'default'))
})

t.test('a light owner does not cross a ceiling if nothing can be evicted for it', async t => {
  const { memory } = setUp()
  memory.reserve(identifiedOwner('heavy', 'bank')).charge(700 * MIB)
  memory.reserve(identifiedOwner('other', 'post')).charge(440 * MIB)
  const light = memory.reserve(identifiedOwner('light'))
  t.same([light.tryCharge(10 * MIB), light.tryCharge(10 * MIB)], [true, false])
})

t.test('unauthenticated clients together get a small share', async t => {
  const { memory } = setUp()
  for (let i = 0; i < 100; i++) exhaust(memory.reserve(testOwner(`client ${i}`, UNAUTHENTICATED)))
  t.ok(memory.used < 110 * MIB)
})

t.test('slots are never overcommitted, and one context never gets all of them', async t => {
  const searches = setUp().admission.slots({ name: 'searches', max: 8 })
  const take = (context: string) =>
    Array.from({ length: 10 }, (_, i) => searches.reserve(testOwner(`${i}`, context))).filter(slot =>
      slot.tryCharge(1)
    ).length
  t.same(['a', 'b', 'c', 'd'].map(take), [6, 1, 1, 0])
})

t.test('eviction takes the largest amounts of the heaviest owner, and stops below the ceiling', async t => {
  const { memory, metric } = setUp()
  const evicted: string[] = []
  const hold = (name: string, who: Owner, mebibytes: number, isEvictable = true) => {
    const reservation = memory.reserve(who)
    if (isEvictable) reservation.onEvict(() => evicted.push(name))
    reservation.charge(mebibytes * MIB)
  }
  hold('queue', owner('bank', 'handlers', 'a'), 600, false)
  hold('innocent', owner('bank', 'app', 'b'), 1)
  hold('light', owner('shop', 'app', 'c'), 10)
  for (const mebibytes of [100, 300, 160]) hold(`heavy ${mebibytes}`, owner('shop', 'app', 'd'), mebibytes)
  t.same(evicted, [], 'not while a service may be writing')
  await Promise.resolve()
  t.same([evicted, memory.used / MIB, metric('evicted', 'shop')], [['heavy 300'], 871, 1])
})

const NEIGHBOURS: Record<string, Owner> = {
  'another context': identifiedOwner('light', 'shop'),
  'another caller in its context': identifiedOwner('light', 'bank'),
  'another connection of its caller': identifiedOwner('heavy', 'bank', 'other')
}
for (const [name, neighbour] of Object.entries(NEIGHBOURS))
  t.test(`memory that cannot be evicted costs its owner's calls, but not those of ${name}`, async t => {
    const { memory } = setUp()
    const heavy = identifiedOwner('heavy', 'bank')
    const calls = [...flood(memory, () => heavy, MIB, 1), ...flood(memory, () => neighbour, 60 * MIB, 1)]
    memory.reserve(heavy).charge(2000 * MIB)
    await Promise.resolve()
    t.same(
      calls.map(({ isClosed }) => isClosed),
      [true, false]
    )
  })

t.test('an owner above its ceiling loses all its calls before a neighbour loses one', async t => {
  const { memory } = setUp()
  const [own] = flood(memory, () => identifiedOwner('heavy', 'bank', 'other'), 130 * MIB, 1)
  const [neighbour] = flood(memory, () => identifiedOwner('light', 'shop'), 140 * MIB, 1)
  memory.reserve(identifiedOwner('heavy', 'bank')).charge(2000 * MIB)
  await Promise.resolve()
  t.same([own!.isClosed, neighbour!.isClosed], [true, false])
})

t.test(
  'the light callers in the context of an offender are not evicted before a heavy neighbour',
  async t => {
    const { memory } = setUp()
    const light = flood(memory, () => identifiedOwner('light', 'bank'), 10_000, 1)
    const neighbour = flood(memory, () => identifiedOwner('neighbour', 'shop'), 100 * MIB, 4)
    memory.reserve(identifiedOwner('heavy', 'bank')).charge(2000 * MIB)
    await Promise.resolve()
    t.same([light[0]!.isClosed, neighbour.some(({ isClosed }) => isClosed)], [false, true])
  }
)

t.test('on a small node, an idle connection can read beside stuck ones of its caller', async t => {
  const { memory } = smallAdmission(32 * MIB, new ManualClock())
  const connection = (i: number) => memory.reserve(identifiedOwner('app', 'shop', `${i}`))
  for (let i = 1; i <= 12; i++) t.ok(connection(i).tryCharge(1.55 * MIB))
  const idle = connection(0)
  t.same([idle.borrow(4 * MIB, () => {}).isGranted, idle.borrow(4 * MIB, () => {}).isGranted], [true, false])
})

t.test('the owners that eviction spares hold at most a quarter of the limit', async t => {
  const { memory } = setUp()
  memory.reserve(identifiedOwner('heavy', 'bank')).charge(2000 * MIB)
  let mostBytes = 0
  for (let i = 0; i < 1000; i++) {
    const response = memory.reserve(identifiedOwner(`app ${i}`, `context ${i}`))
    response.onEvict(() => {})
    response.charge(MIB)
    await Promise.resolve()
    mostBytes = Math.max(mostBytes, memory.used)
  }
  t.equal(
    mostBytes / MIB,
    2000 + 256 + 15,
    'and less than a 64th that is charged between two searches for victims'
  )
})

t.test('a loan covers half of a default message, unless the node is too small for that', async t => {
  const loanMebibytes = (limitMebibytes: number) =>
    smallAdmission(limitMebibytes * MIB)
      .memory.reserve(testOwner())
      .borrow(100 * MIB, () => {}).amount / MIB
  t.same([16, 64, 256, 1024].map(loanMebibytes), [0.5, 2, 2, 8])
})

t.test('loans leave half of a share to other work, and are granted round-robin between clients', async t => {
  const { memory, clock, metric } = setUp()
  const granted: string[] = []
  const reserve = (client: string) => memory.reserve(owner('shop', 'app', client))
  const [a, b] = [reserve('a'), reserve('b')]
  const first = Array.from({ length: 40 }, () => a.borrow(8 * MIB, () => {}))
  t.equal(first.filter(({ isGranted }) => isGranted).length, 32)
  t.ok(a.fits(250 * MIB))
  for (const loan of first) loan.repay()

  const held = [exhaust(a), exhaust(b)]
  const borrow = (name: string, from: Reservation) => from.borrow(MIB, () => granted.push(name))
  const loans = [borrow('a1', a), borrow('a2', a), borrow('a3', a), borrow('b1', b), borrow('b2', b)]
  loans[1]!.repay()
  t.equal(metric('waiting'), 4)
  t.same([memory.hasWaiting('shop'), memory.hasWaiting('bank')], [true, false])
  a.release(held[0]!)
  b.release(held[1]!)
  clock.advance(0)
  await new Promise(resolve => setImmediate(resolve))
  t.same(granted, ['a1', 'b1', 'a3', 'b2'])
  for (const loan of loans) loan.repay()
  t.same([memory.used, memory.node.borrowed, memory.waiting], [0, 0, 0])
})

t.test('a call whose client is granted no loan for a minute is evicted', async t => {
  const { memory, clock } = setUp()
  exhaust(memory.reserve(testOwner()))
  const call = memory.reserve(testOwner())
  let reason = ''
  call.onEvict(text => (reason = text))
  call.borrow(MIB, () => t.fail('granted'))
  clock.advance(59_000)
  t.equal(reason, '')
  clock.advance(1000)
  t.match(reason, /client-percent/)
  t.equal(memory.waiting, 0)
})

t.test(
  'refusals are counted, logged once a minute, and reported as a problem of their context for a while',
  async t => {
    const { admission, memory, clock, warnings, metric } = setUp()
    const reservation = memory.reserve(testOwner('a', 'shop'))
    exhaust(reservation)
    for (let i = 0; i < 3; i++) reservation.refuse(1)
    memory.reserve(testOwner('b', UNAUTHENTICATED)).refuse(1)
    t.same([metric('refused', 'shop'), metric('used', 'shop'), warnings.length], [3, 512 * MIB, 2])
    t.match(admission.check(), {
      status: 'WARN',
      problems: { length: 1, 0: { context: 'shop', kind: 'limitReached' } }
    })
    clock.advance(30_000)
    t.equal(admission.check().status, 'UP')
  }
)

t.test(
  'after any sequence of operations, closing everything leaves nothing, and old accounts are removed',
  async t => {
    const { memory } = setUp()
    const random = new Random(1)
    const open: Reservation[] = []
    const anyOwner = () => ({
      ...owner(`${random.below(3)}`, `${random.below(3)}`, `${random.below(100_000)}`),
      isIdentified: random.chance(0.5)
    })
    for (let step = 0; step < 50_000; step++) {
      const index = random.below(50)
      open[index] ??= memory.reserve(anyOwner())
      const reservation = open[index]
      const amount = random.below(40 * MIB)
      const operations = [
        () => reservation.tryCharge(amount),
        () => reservation.release(amount),
        () => reservation.transfer(anyOwner()),
        () => reservation.borrow(amount, () => {}).repay(),
        () => reservation.close(),
        () => {
          open[index] = reservation.fork()
          reservation.close()
        }
      ]
      operations[random.below(operations.length)]!()
      if (memory.used > (1024 + 128) * MIB) t.fail(`${memory.used} bytes were admitted at step ${step}`)
    }
    t.equal(
      memory.used,
      open.reduce((sum, { amount }) => sum + amount, 0)
    )
    const clients = [...memory.node.children.values()].flatMap(({ children }) => [...children.values()])
    t.ok(clients.reduce((sum, { children }) => sum + children.size, 0) < 1200)
    for (const reservation of open) reservation.close()
    t.equal(memory.used, 0)
    t.ok(memory.node.prune())
  }
)
