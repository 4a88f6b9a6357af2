import t from 'tap'
import { type AccessState, parseGrants, requireRemainingAdministrator } from '../../src/access/index.js'

const grants = parseGrants(['ADMIN@_admin'])
const application = (name: string) => ({
  name,
  description: '',
  tokenHash: name,
  tokenPrefix: '',
  grants,
  metaData: {}
})

t.test('an application cannot delete itself unless another administrator can sign in', async t => {
  const deleteSelf = (others: Partial<AccessState>) => () =>
    requireRemainingAdministrator(
      { applications: [application('ops')], users: [], ...others },
      { id: 'application/ops', name: 'ops' },
      { name: 'ops' }
    )
  t.throws(deleteSelf({}), /ops is the last administrator/)
  t.throws(deleteSelf({ users: [{ name: 'ann', grants }] }), /last administrator/, 'ann has no password')
  const expired = { ...application('deploy'), expiry: { atMs: 1, lifetimeMs: 1 } }
  t.throws(deleteSelf({ applications: [application('ops'), expired] }), /last administrator/)
  t.doesNotThrow(deleteSelf({ users: [{ name: 'ann', password: 'hash', grants }] }))
  t.doesNotThrow(deleteSelf({ applications: [application('ops'), application('deploy')] }))
})
