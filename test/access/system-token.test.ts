import { chmodSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { readSystemToken } from '../../plugins/access-control/fixed-tokens.js'
import { silentLogger } from '../../src/kernel/index.js'

t.test('rejects an empty system token, and warns about one that other users can read', async t => {
  const directory = t.testdir({ empty: ' \n', token: 'secret\n' })
  let warnings = 0
  const log = { ...silentLogger, warn: () => void warnings++ }
  const read = (name: string) => readSystemToken(join(directory, name), true, log)
  await t.rejects(read('empty'), { message: /is empty/ })

  chmodSync(join(directory, 'token'), 0o600)
  t.same([await read('token'), warnings], ['secret', 0])
  chmodSync(join(directory, 'token'), 0o640)
  t.same([await read('token'), warnings], ['secret', process.platform === 'win32' ? 0 : 1])
})
