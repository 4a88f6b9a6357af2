import t from 'tap'
import { AccessControl, EMPTY_ACCESS_STATE, PasswordHasher } from '../../src/access/index.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import { ServerError } from '../../src/wire/index.js'

const HOUR_MS = 3_600_000
const HOME = '192.0.2.1'

/** Compares passwords without scrypt, so that hours of guessing take milliseconds. */
class InstantHasher extends PasswordHasher {
  checks = 0
  isFull = false

  override async verify(password: string, storedHash: string | undefined): Promise<boolean> {
    if (this.isFull) throw new ServerError('AXONIQ-1900', 'The queue is full', { cause: 'busy' })
    this.checks++
    return password === storedHash
  }
}

/** Creates access control with the user `ann` and an authenticator for `bob`. Both have the password `secret`. */
function setUp() {
  const state = { ...EMPTY_ACCESS_STATE, users: [{ name: 'ann', password: 'secret', grants: [] }] }
  const [clock, passwords] = [new ManualClock(), new InstantHasher()]
  const control = new AccessControl({
    isClosed: true,
    state: () => state,
    passwords,
    authenticators: [
      {
        name: 'directory',
        authenticate: ({ user, password }) =>
          user?.trim().toLowerCase() === 'bob' && password === 'secret'
            ? { name: 'bob', roles: [] }
            : undefined
      }
    ],
    loginTtlMs: 30_000,
    clock,
    audit: silentLogger
  })
  let addresses = 0
  const newAddress = () => `2001:db8:${(++addresses).toString(16)}::1`
  /** Resolves with `ok`, or with the reason for the rejection. */
  const login = (name: string, password: string, from = newAddress()) =>
    control.login(name, password, from).then(
      () => 'ok',
      ({ cause }: Error) => String(cause)
    )
  /** Runs `step` every `stepMs` for the given time, and returns its results. */
  const repeat = async (durationMs: number, stepMs: number, step: (i: number) => Promise<string>) => {
    const results: string[] = []
    for (let i = 0; i * stepMs < durationMs; i++, clock.advance(stepMs)) results.push(await step(i))
    return results
  }
  return { control, clock, passwords, login, repeat }
}

const count = (results: readonly string[], wanted: string) =>
  results.filter(result => result === wanted).length

t.test(
  'any number of addresses get fewer than 100 guesses per hour, whether or not the user exists',
  async t => {
    const [known, unknown] = await Promise.all(
      ['ann', 'nobody'].map(name => {
        const { login, repeat } = setUp()
        return repeat(HOUR_MS, 5000, i => login(name, `guess ${i}`))
      })
    )
    t.equal(count(known!, 'wrong password'), 91)
    t.same(unknown, known)
  }
)

t.test('the spellings of a name share one budget', async t => {
  const { login, repeat } = setUp()
  await repeat(12, 1, i => login(`${' '.repeat(i)}${i % 2 ? 'BOB' : 'ｂob'}`, 'wrong'))
  t.equal(await login('Bob', 'secret'), 'too many attempts')
})

t.test('concurrent guesses are counted before they are checked', async t => {
  const { login, passwords } = setUp()
  await Promise.all(Array.from({ length: 100 }, (_, i) => login('ann', `guess ${i}`)))
  t.equal(passwords.checks, 12)
  const script = await Promise.all(Array.from({ length: 100 }, () => login('bob', 'secret', HOME)))
  t.same([count(script, 'ok'), passwords.checks], [100, 13], 'requests with the same password share a check')
})

t.test('a full hash queue does not allow free guesses against a cached password', async t => {
  for (const name of ['ann', 'bob']) {
    const { login, repeat, passwords } = setUp()
    await login(name, 'secret', HOME)
    passwords.isFull = true
    await repeat(20, 1, i => login(name, `guess ${i}`, HOME))
    t.equal(await login(name, 'secret', HOME), 'too many attempts', name)
  }
})

t.test("the user's own logins do not give an attacker more guesses", async t => {
  for (const attacker of [HOME, undefined]) {
    const { login, repeat } = setUp()
    const results = await repeat(HOUR_MS, 5000, async i => {
      await login('ann', 'secret', HOME)
      return login('ann', `guess ${i}`, attacker)
    })
    t.ok(count(results, 'wrong password') < 100, `from ${attacker ?? 'elsewhere'}`)
  }
})

t.test(
  'an attack delays neither a familiar address nor a session, and others only while it lasts',
  async t => {
    const { control, login, repeat, clock } = setUp()
    const session = await control.login('ann', 'secret', HOME)
    const own = await repeat(HOUR_MS, 5000, async i => {
      await login('ann', `guess ${i}`)
      return login('ann', 'secret', HOME)
    })
    t.same([...new Set(own)], ['ok'])
    t.ok(control.may(session, 'AUTHENTICATED', undefined))
    await login('ann', 'one more guess')
    t.equal(await login('ann', 'secret'), 'too many attempts')
    clock.advance(45_000)
    t.equal(await login('ann', 'secret'), 'ok')
  }
)

t.test('an attacker with one address never delays the user at another', async t => {
  const { login, repeat } = setUp()
  const own = await repeat(600_000, 1000, async i => {
    await login('ann', `guess ${i}`, '198.51.100.7')
    return login('ann', 'secret')
  })
  t.same([...new Set(own)], ['ok'])
})

t.test('only the last eight networks of a user are familiar', async t => {
  const { login, repeat } = setUp()
  await repeat(9, 1, i => login('ann', 'secret', `192.0.2.${i}`))
  await repeat(12, 1, () => login('ann', 'wrong'))
  t.equal(await login('ann', 'secret', '192.0.2.0'), 'too many attempts')
  t.equal(await login('ann', 'secret', '192.0.2.1'), 'ok')
})

t.test('a flood of names costs one hash per second, and does not reset the budget of a user', async t => {
  const { login, repeat, passwords } = setUp()
  await login('bob', 'secret', HOME)
  await repeat(12, 1, () => login('ann', 'wrong'))
  await repeat(11_000, 1, i => login(`name ${i}`, 'wrong'))
  t.equal(passwords.checks, 1 + 60 + 11)
  t.equal(await login('bob', 'secret', HOME), 'ok')
  await repeat(5000, 5000, () => login('bob', 'secret', HOME))
  t.equal(await login('ann', 'secret'), 'too many attempts')
})
