import t from 'tap'
import { decodeTransferHeader } from '../../src/consensus/transfer/index.js'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { type Logger, silentLogger } from '../../src/kernel/index.js'
import { event } from '../eventstore/store-fixture.js'
import { Gate } from './memory/gate.js'
import { checkpointed, createNodes, join, until } from './memory/memory-nodes.js'

const ATTEMPTS = 3

t.test(
  'while a node receives one large context, other large state transfers wait without flooding the log',
  async t => {
    const warnings: string[] = []
    const warn = (fields: object | string, text?: string) => {
      const { group, reason } = fields as { group?: number; reason?: string }
      warnings.push(`${text}: group ${group}, ${reason}`)
    }
    const log = { ...silentLogger, warn, child: () => log } as Logger
    const nodes = createNodes(t, log)
    const [a] = await nodes.form('a')
    await a!.administration.createContext({ context: 'orders' })
    await nodes.settled()
    for (const context of ['default', 'orders']) {
      await nodes.append(context)
      const aggregates = a!.eventStore.get(context).feature(aggregateFeature)
      for (let i = 0; i < 10; i++) await aggregates.append([event('large', i, 1000, 'x'.repeat(500_000))])
    }
    const groups = a!.cluster.admin.metadata.contexts.map(({ group }) => group)
    await checkpointed(a!, ...groups)

    const b = await nodes.start('b')
    const gate = new Gate()
    const offered: number[] = []
    const receiver = nodes.network.receiver('b')
    const streamOpened = receiver.streamOpened.bind(receiver)
    receiver.streamOpened = (from, header, stream) => {
      const { group } = decodeTransferHeader(header)!
      if (groups.includes(group)) offered.push(group)
      let hasResponded = false
      streamOpened(from, header, {
        write: chunk => {
          hasResponded = true
          return stream.write(chunk)
        },
        end: () => stream.end(),
        abort: error => stream.abort(error),
        async *[Symbol.asyncIterator]() {
          for await (const chunk of stream) {
            if (hasResponded && groups.includes(group)) await gate.opened
            yield chunk
          }
        }
      })
    }
    await join(b, a!)
    await until('the other context has been offered several times', () => offered.length > ATTEMPTS)
    gate.open()
    await nodes.settled()
    t.not(warnings.length, 0)
    for (const warning of new Set(warnings)) {
      const times = warnings.filter(other => other === warning).length
      t.ok(times <= 2, `each side logs it at most once (${times} in total): ${warning}`)
    }
  }
)
