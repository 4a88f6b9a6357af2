import t from 'tap'
import { checkJsonValues } from '../../../plugins/rest/incoming-request.js'

t.test('limits the values of a JSON body by operation, and ignores the content of strings', async t => {
  const list = (length: number) => JSON.stringify(Array(length).fill(0))
  t.doesNotThrow(() => checkJsonValues(list(5_000), 'CREATE_APP'))
  t.throws(() => checkJsonValues(list(5_001), 'CREATE_APP'), {
    statusCode: 413,
    message: /more than 5000 JSON values/
  })
  t.throws(() => checkJsonValues('['.repeat(5_001), undefined), /JSON values/)
  t.doesNotThrow(() => checkJsonValues(list(15_000), 'APPEND_EVENT'))
  t.throws(() => checkJsonValues(list(15_001), 'APPEND_EVENT'), /JSON values/)
  t.doesNotThrow(() => checkJsonValues(JSON.stringify({ data: `"${list(50_000)}` }), 'CREATE_APP'))
  t.throws(() => checkJsonValues(`["\\\\",${list(5_000)}]`, 'CREATE_APP'), /JSON values/)
})
