import t from 'tap'
import {
  findEncryptedFields,
  replaceFields,
  unseal
} from '../../../../plugins/add-ons/encryption/ciphertext.js'
import { KeyStore } from '../../../../plugins/add-ons/encryption/key-store.js'
import type { PluginState } from '../../../../src/plugin-api.js'

// Written by the first release of the plugin. Events are never rewritten, so every later release must be able to read this.
const SECRET = '0123456789abcdef0123456789abcdef'
const STATE: Record<string, string> = {
  header: 'ibJ7kkob1eE9DkNfScoq7g:3DLkvwp_NCsneFPxDayn89JfLoQYhvehvQaaM7tAr5I',
  'e2D-aeRywFWvZF7dqCYcMY': '7bhYCSo-XxcTu6ZOkIxS1blfAgE3B99Jjzk7AbpGbm1KfiWlvfAQ06MGWzJ7Ab-2snYQw0IlcXJNbbG_'
}
const MARKER = 'enc1:686fbcmidt6Sbx_h'
const PAYLOAD = Buffer.from(
  '{"id":7,"email":"enc1:686fbcmidt6Sbx_h:e2D-aeRywFWvZF7dqCYcMY:o9qQjZp-PiF5f87s_a0E64FLGlu4WDw8VB2JYAhdJCS2sk17-a7hXeoW-eNI"}'
)

t.test('the stored formats of keys and fields do not change', async t => {
  const state = {
    get: async keys => keys.map(key => STATE[key]),
    putIfAbsent: async _ => new Map()
  } as PluginState
  const key = (
    await new KeyStore(state, SECRET).obtain(new Set(['7']), async (items, visit) =>
      [...items].forEach(visit)
    )
  ).get('7')
  const fields = findEncryptedFields(PAYLOAD, MARKER)
  t.match(key, { id: fields[0]!.keyId })
  const decrypted = replaceFields(
    PAYLOAD,
    fields,
    ({ sealed }) => unseal((key as { bytes: Buffer }).bytes, sealed, MARKER)!
  )
  t.equal(decrypted.toString(), '{"id":7,"email":"ada@example.com"}')
})
