import t from 'tap'
import { checkpointed, createNodes, until } from './memory/memory-nodes.js'

for (const source of ['the log', 'the state'])
  t.test(
    `a crash does not prevent the removal of a context whose deletion was learned from ${source}`,
    async t => {
      const nodes = createNodes(t)
      const [a, b, c] = await nodes.form('a', 'b', 'c')
      await a!.administration.createContext({ context: 'orders' })
      await nodes.settled()
      const token = await nodes.append('orders')
      await until('c has the event', () => c!.eventStore.get('orders').lastToken() === token)
      const { group } = a!.cluster.admin.metadata.find('orders')!
      await checkpointed(c!, 0, group)
      const known = c!.consensus.applied(0).index
      const disk = nodes.crash('c')
      const files = () => disk.fs.paths.filter(path => path.startsWith('/events/orders/'))
      t.not(files().length, 0)
      // Checkpoints compact the logs of a and b. Once those no longer reach back far enough, c gets a state transfer instead.
      if (source === 'the log') for (const node of [a!, b!]) await node.eventStore.checkpointer.stop()
      await a!.administration.deleteContext('orders')
      if (source === 'the state')
        for (const { name, journal } of [a!, b!])
          await until(
            `${name} has compacted the entries that c needs`,
            () => journal.firstIndex(0) > known + 1
          )

      disk.fs.injectFault((operation, path) =>
        operation === 'remove' && files().includes(path) ? new Error('EBUSY: a backup reads it') : undefined
      )
      const { cluster, eventStore } = await nodes.start('c', disk)
      await until('c knows of the deletion', () => cluster.admin.metadata.find('orders') === undefined)
      await cluster.admin.reconciled()
      // Run twice, because a checkpoint that is already in progress may not include the deletion.
      for (let i = 0; i < 2; i++) await eventStore.checkpointer.run()
      nodes.crash('c')
      t.not(files().length, 0)
      const { checkpointer } = (await nodes.start('c', disk)).eventStore
      await until('the events are deleted', () => files().length === 0)
      await until('the checkpoint of the context is deleted', () => checkpointer.newest(group) === undefined)
    }
  )
