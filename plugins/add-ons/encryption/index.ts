import {
  Clock,
  ContextConfig,
  ContextInfo,
  contribute,
  definePlugin,
  HttpRoutes,
  lazy,
  PluginActivations,
  PluginState,
  PluginStates,
  Scheduler,
  sleep,
  withTimeout
} from '../../../src/plugin-api.js'
import { encryptionHooks } from './hooks.js'
import { type CachedKeys, KeyCache } from './key-cache.js'
import { KeyStore } from './key-store.js'
import { Replacements } from './replacements.js'
import { advanceRotation } from './rotation.js'
import { rotationRoutes } from './rotation-routes.js'
import { parseRules } from './rules.js'
import { shredRoute } from './shred-route.js'

const SECRET_LENGTH_MIN = 32
const HEADER_TIMEOUT_MS = 1000
const ROTATION_POLL_MS = 1000

const keyCache = new KeyCache()

/** Encrypts the personal data in events and snapshots with one key per data subject, so that destroying the key erases the data. */
export default definePlugin({
  name: 'encryption',
  version: '1.0.0',
  kernel: '*',
  services: [
    contribute(HttpRoutes, { states: PluginStates, activations: lazy(PluginActivations) }, deps => ({
      routes: [shredRoute(deps), ...rotationRoutes(deps)]
    }))
  ],
  perContext: {
    config: [
      {
        name: 'key',
        type: 'string',
        required: true,
        sensitive: true,
        doc: `The master secret: at least ${SECRET_LENGTH_MIN} random characters. To change it, list the old one in former-keys.`
      },
      {
        name: 'former-keys',
        type: 'list',
        sensitive: true,
        doc: 'The former master secrets that keys are still wrapped with, until "myelin rotate-secret" has finished.'
      },
      {
        name: 'fields',
        type: 'list',
        default: '',
        doc: 'The fields to encrypt, each as TYPE:SUBJECT:FIELD, such as Joined:$.id:$.email.'
      },
      {
        name: 'replacements',
        type: 'string',
        default: '',
        doc: 'What shredded fields read as instead of null: a JSON object by TYPE:FIELD, such as {"Joined:$.email": "unknown"}.'
      },
      {
        name: 'ignore-lost-keys',
        type: 'boolean',
        default: 'false',
        doc: 'Whether a field whose key is lost, rather than shredded, reads as null or as its replacement. Otherwise the read fails.'
      }
    ],
    inject: {
      config: ContextConfig,
      context: ContextInfo,
      state: PluginState,
      scheduler: Scheduler,
      clock: Clock
    },
    validate: config => void parseFields(config),
    weakens(before, after) {
      const dropped = before.list('fields').filter(field => !after.list('fields').includes(field))
      const losses = dropped.length > 0 ? [`these fields will be stored in clear: ${dropped.join(', ')}`] : []
      if (after.boolean('ignore-lost-keys') && !before.boolean('ignore-lost-keys'))
        losses.push('fields whose key is lost will read as null, and applications will act on that')
      return losses.join('; and ') || undefined
    },
    async intercept({ config, context, state, scheduler, clock }, signal) {
      if (config.string('key')!.length < SECRET_LENGTH_MIN)
        throw new Error(
          `the master secret has fewer than ${SECRET_LENGTH_MIN} characters. Create one with "openssl rand -base64 32"`
        )
      const keyStore = openKeyStore(config, state, context, watch =>
        keyCache.open(AbortSignal.any([watch, signal]))
      )
      context.publish(keyStore.secrets.fingerprints.join(' '))
      // A node with the wrong secret should not serve the context. But one without a replica must not wait for a leader before it routes
      // commands, so this check may be skipped. Reading a key repeats it.
      const header = await withTimeout({ clock, timeoutMs: HEADER_TIMEOUT_MS }, () =>
        keyStore.readHeader().catch(() => undefined)
      )
      if (typeof header === 'string') keyStore.unlock(header)
      return encryptionHooks({
        ...parseFields(config),
        keyStore,
        scheduler,
        clock,
        ignoresLostKeys: config.boolean('ignore-lost-keys')
      })
    },
    leadsWhileDisarmed: true,
    async lead({ config, context, state, clock }, signal) {
      const keyStore = openKeyStore(config, state, context)
      while (!signal.aborted)
        if (!(await advanceRotation(state, keyStore))) await sleep(clock, ROTATION_POLL_MS, signal)
    }
  }
})

function parseFields(config: ContextConfig) {
  const rules = parseRules(config.list('fields'))
  return { rules, replacements: new Replacements(config.string('replacements') ?? '', rules) }
}

function openKeyStore(
  config: ContextConfig,
  state: PluginState,
  context: ContextInfo,
  openCache?: (watch: AbortSignal) => CachedKeys
): KeyStore {
  return new KeyStore(state, config.string('key')!, config.list('former-keys'), context.fail, openCache)
}
