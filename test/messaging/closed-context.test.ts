import t from 'tap'
import { messagingWith } from './fixtures.js'
import { connect } from './platform-fixtures.js'
import { Caller, Handler, queryRequest, Subscriber } from './query/fixtures.js'

function closed(isElsewhere: boolean) {
  const { messaging } = messagingWith()
  const { out: platform } = connect(messaging)
  new Handler(messaging.queries)
  const caller = new Caller()
  messaging.queries.query('default', queryRequest(), caller)
  const subscriber = new Subscriber(messaging.queries)
  subscriber.subscribe('s1')
  messaging.closeContext('default', isElsewhere)
  return { platform, caller, subscriber }
}

t.test('callers receive an error when their context is removed', async t => {
  const { platform, caller, subscriber } = closed(false)
  for (const { error } of [caller, subscriber])
    t.match(error, { code: 'AXONIQ-1302', message: /been removed/ })
  t.match(platform.error, { code: 'AXONIQ-1302' })
})

t.test('callers are redirected when this node no longer serves their context', async t => {
  const { platform, caller, subscriber } = closed(true)
  for (const { error } of [caller, subscriber, platform])
    t.match(error, { code: 'AXONIQ-1400', message: /Connect to another/ })
})
