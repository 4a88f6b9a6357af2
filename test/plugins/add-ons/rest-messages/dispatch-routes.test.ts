import t from 'tap'
import { dispatchRoutes } from '../../../../plugins/add-ons/rest-messages/dispatch-routes.js'
import { rpcs } from '../../../../src/client/index.js'
import { systemClock } from '../../../../src/kernel/index.js'
import { CommandResponse } from '../../../../src/wire/generated/command.js'
import { unaryMethod } from '../../../../src/wire/grpc/index.js'
import { encodeMessage, readEmbeddedMessage, readPayload, readTypedMap } from '../../../../src/wire/index.js'
import { clientsOf } from '../../../support/local-clients.js'
import { serve } from '../../rest/fixtures.js'

/** Field numbers of `Command`. */
const FIELDS = { payload: 4, metaData: 5 }

t.test('a command and its response keep their content, whether or not the response is streamed', async t => {
  const errorMessage = { location: 'here', message: 'failed', details: ['why'] }
  const texts = { messageIdentifier: 'response', requestIdentifier: 'request', errorCode: 'AXONIQ-4002' }
  let exact: unknown
  const dispatch = unaryMethod(rpcs.CommandService.Dispatch.path, command => {
    exact = readTypedMap(command, FIELDS.metaData).get('exact')
    return encodeMessage(CommandResponse, {
      ...texts,
      errorMessage: { ...errorMessage, errorCode: '' },
      payload: readPayload(readEmbeddedMessage(command, FIELDS.payload)!),
      metaData: { key: { data: { $case: 'textValue', value: 'value' } } },
      processingInstructions: []
    })
  })
  const app = await serve(t, dispatchRoutes(clientsOf(t, [dispatch]).clients, systemClock))
  for (const data of ['é"', 'é"'.repeat(100_000)]) {
    const payload = { type: 'T', data, revision: '2' }
    const response = await app.inject({
      method: 'POST',
      url: '/v1/commands/run',
      headers: { 'content-type': 'application/json' },
      body: `{"name":"place","routingKey":"k","payload":${JSON.stringify(payload)},"metaData":{"exact":9007199254740993}}`
    })
    t.same(response.json(), { ...texts, errorMessage, payload, metaData: { key: 'value' } })
    t.equal(response.headers['content-type'], 'application/json; charset=utf-8')
    t.equal('content-length' in response.headers, data.length < 100)
    t.equal(exact, 9007199254740993n)
  }
})
