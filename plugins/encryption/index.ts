import {
  Clock,
  ContextConfig,
  ContextInfo,
  contribute,
  definePlugin,
  HttpRoutes,
  PluginState,
  PluginStates,
  Scheduler,
  withTimeout
} from '../../src/plugin-api.js'
import { encryptionHooks } from './hooks.js'
import { KeyStore } from './key-store.js'
import { parseRules } from './rules.js'
import { shredRoute } from './shred-route.js'

const SECRET_LENGTH_MIN = 32
const HEADER_TIMEOUT_MS = 1000

/** Encrypts the personal data in events and snapshots with one key per data subject, so that destroying the key erases the data. */
export default definePlugin({
  name: 'encryption',
  version: '1.0.0',
  kernel: '*',
  services: [contribute(HttpRoutes, PluginStates, states => ({ routes: [shredRoute(states)] }))],
  perContext: {
    config: [
      {
        name: 'key',
        type: 'string',
        required: true,
        sensitive: true,
        doc: `The master secret: at least ${SECRET_LENGTH_MIN} random characters. It cannot be changed once a field has been encrypted.`
      },
      {
        name: 'fields',
        type: 'list',
        default: '',
        doc: 'The fields to encrypt, each as TYPE:SUBJECT:FIELD, such as Joined:$.id:$.email.'
      },
      {
        name: 'ignore-lost-keys',
        type: 'boolean',
        default: 'false',
        doc: 'Whether a field whose key is lost, rather than shredded, reads as null. Otherwise the read fails.'
      }
    ],
    inject: {
      config: ContextConfig,
      context: ContextInfo,
      state: PluginState,
      scheduler: Scheduler,
      clock: Clock
    },
    validate: config => void parseRules(config.list('fields')),
    weakens(before, after) {
      const dropped = before.list('fields').filter(field => !after.list('fields').includes(field))
      const losses = dropped.length > 0 ? [`these fields will be stored in clear: ${dropped.join(', ')}`] : []
      if (after.boolean('ignore-lost-keys') && !before.boolean('ignore-lost-keys'))
        losses.push('fields whose key is lost will read as null, and applications will act on that')
      return losses.join('; and ') || undefined
    },
    async intercept({ config, context, state, scheduler, clock }) {
      const secret = config.string('key')!
      if (secret.length < SECRET_LENGTH_MIN)
        throw new Error(
          `the master secret has fewer than ${SECRET_LENGTH_MIN} characters. Create one with "openssl rand -base64 32"`
        )
      const keyStore = new KeyStore(state, secret, context.fail)
      // A node with the wrong secret should not serve the context. But one without a replica must not wait for a leader before it routes
      // commands, so this check may be skipped. Each batch repeats it.
      const header = await withTimeout({ clock, timeoutMs: HEADER_TIMEOUT_MS }, () =>
        keyStore.readHeader().catch(() => undefined)
      )
      if (typeof header === 'string') keyStore.unlock(header)
      const rules = parseRules(config.list('fields'))
      return encryptionHooks({
        rules,
        keyStore,
        scheduler,
        ignoresLostKeys: config.boolean('ignore-lost-keys')
      })
    }
  }
})
