import t from 'tap'
import { PasswordHasher } from '../../src/access/index.js'
import { cheapPasswordHash } from '../support/access-control.js'

t.test('hashes each password with its own salt', async t => {
  const passwords = new PasswordHasher()
  const [one, other] = await Promise.all([passwords.hash('secret'), passwords.hash('secret')])
  t.match(one, /^scrypt\$16384\$8\$5\$[\w+/=]{24}\$[\w+/=]{44}$/)
  t.not(one, other)
  t.equal(await passwords.verify('secret', one), true)
  t.equal(await passwords.verify('Secret', one), false)
  t.equal(await passwords.verify('secret', undefined), false, 'an unknown user never matches')
})

t.test('limits queued password checks, because they share the thread pool with the journal', async t => {
  const passwords = new PasswordHasher()
  const stored = cheapPasswordHash('x')
  const checks = Array.from({ length: 16 }, () => passwords.verify('x', stored))
  await t.rejects(passwords.verify('x', undefined), { code: 'AXONIQ-1900' })
  await Promise.all(checks)
  t.equal(passwords.waiting, 0)
  t.equal(await passwords.verify('x', stored), true)
  await t.rejects(async () => passwords.verify('x'.repeat(1025), undefined), { code: 'AXONIQ-2311' })
})
