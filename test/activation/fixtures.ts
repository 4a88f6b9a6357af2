import {
  ContextConfig,
  definePlugin,
  type Hooks,
  type InterceptedMessage,
  type Plugin
} from '../../src/plugin-api.js'
import type { TestServer } from '../../src/testing.js'
import { collect } from '../client/support/helpers.js'

/** Returns a plugin whose interceptor has these hooks in every context in which it is active. */
export function intercepting(name: string, hooks: Hooks): Plugin {
  return definePlugin({ name, version: '1.0.0', kernel: '*', perContext: { intercept: () => hooks } })
}

/** Replaces text in the payload of a message. */
export function rewrite(message: InterceptedMessage, from: string, to: string): void {
  message.setPayload({ data: Buffer.from(message.payload.data.toString().replaceAll(from, to)) })
}

/** Puts its configured `text` into the metadata of each event. Some texts make it fail instead. */
export const label = definePlugin({
  name: 'label',
  version: '1.2.0',
  kernel: '*',
  perContext: {
    config: [
      { name: 'text', type: 'string', default: null, doc: 'The label.', required: true },
      { name: 'count', type: 'int', default: 1, doc: 'A number.' },
      { name: 'key', type: 'string', default: null, doc: 'A secret.', sensitive: true }
    ],
    validate(config) {
      if (config.string('text') === 'invalid') throw new Error('text must be valid')
    },
    inject: ContextConfig,
    intercept(config) {
      const text = config.string('text')!
      if (text === 'hang') return new Promise(() => {})
      if (text === 'crash') throw new Error(`cannot use ${config.string('key')}`)
      return {
        append(events) {
          if (text === 'leak')
            throw Object.assign(new Error(`bad key ${config.string('key')}`), { key: config.string('key') })
          if (text === 'refuse') events[0]!.refuse(`bad key ${config.string('key')}`)
          for (const event of events) event.setMetaData('label', text)
        }
      }
    }
  }
})

/** Appends an event, and returns the label that it got. */
export async function labelOfNext({ open }: TestServer, context = 'default'): Promise<unknown> {
  const { events } = open({ context })
  const from = await events.head()
  await events.append([{ type: 'Happened' }])
  return (await collect(events.stream({ from }), 1))[0]!.metadata.label
}
