import t from 'tap'
import { Sessions } from '../../../plugins/rest/access/sessions.js'
import { ManualClock } from '../../../src/kernel/index.js'

const TIMEOUT_MS = 1000

function browser(sessions: Sessions, user: string) {
  let setCookie = ''
  const request = () =>
    ({ protocol: 'http', headers: { cookie: `a=%; ${setCookie.split(';')[0]}; b=1` } }) as const
  setCookie = sessions.start(request(), { id: `user/${user}`, name: user })
  return {
    setCookie: () => setCookie,
    user: () => sessions.identityOf(request())?.name,
    logOut: () => (setCookie = sessions.end(request())!)
  }
}

const metrics = (sessions: Sessions) => [...sessions.measurements()].map(({ value }) => value)

t.test('a session expires when it has been idle for longer than the timeout', async t => {
  const clock = new ManualClock()
  const sessions = new Sessions(clock, TIMEOUT_MS)
  const [active, idle] = [browser(sessions, 'ann'), browser(sessions, 'bob')]
  clock.advance(TIMEOUT_MS)
  t.equal(active.user(), 'ann')
  clock.advance(1)
  t.strictSame(metrics(sessions), [1, 0])
  t.strictSame([active.user(), idle.user()], ['ann', undefined])
})

t.test("a user's 101st login evicts that user's least recently used session", async t => {
  const sessions = new Sessions(new ManualClock(), TIMEOUT_MS)
  const bob = browser(sessions, 'bob')
  const [first, second, third] = Array.from({ length: 100 }, () => browser(sessions, 'ann'))
  first!.user()
  browser(sessions, 'ann')
  t.strictSame(
    [bob, first, second, third].map(one => one!.user()),
    ['bob', 'ann', undefined, 'ann']
  )
  t.strictSame(metrics(sessions), [101, 1])
})

t.test('logging out deletes the session and clears its cookie', async t => {
  const sessions = new Sessions(new ManualClock(), TIMEOUT_MS, true)
  const ann = browser(sessions, 'ann')
  t.match(ann.setCookie(), /^JSESSIONID=[\w-]{32}; Path=\/; HttpOnly; Secure; SameSite=Strict$/)
  ann.logOut()
  t.equal(ann.setCookie(), 'JSESSIONID=; Max-Age=0; Path=/; HttpOnly; Secure; SameSite=Strict')
  t.strictSame(metrics(sessions), [0, 0])
})
