import t, { type Test } from 'tap'
import { SourceEventsResponse } from '../../src/wire/generated/dcb.js'
import { Event } from '../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../src/wire/index.js'
import { BytesClient } from '../support/bytes-client.js'
import { missingProgram } from '../support/client-checks.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { sourceRequest } from '../support/dcb-messages.js'
import { EventClient } from '../support/event-client.js'
import { javaProject } from '../support/java-project.js'
import { until } from '../support/until.js'
import { counterProgram } from './support/counter-program.js'

const options = { skip: missingProgram('java', 'mvn') ?? false, timeout: 540_000 }
const NODES = ['one', 'two', 'three']
const SOURCE = '/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/Source'
const UPDATES_PER_STEP = process.env.CI_FULL === '1' ? 300 : 18
const DEADLINE_MS = 150_000
/**
 * Each application waits for the others after a round of updates. Version 4 has snapshots, so it would otherwise win every conflict once the
 * counters have long histories.
 */
const currentRounds = new Map<string, Promise<unknown>>()

t.test(
  'Axon Framework 4 and 5 update the same entities across a conversion to DCB and a leader crash',
  options,
  async t => {
    const [version4, version5] = [await javaProject('framework'), await javaProject('framework5')]
    const nodes = new ClusterProcesses()
    t.teardown(() => nodes.remove())
    const properties = {
      'axoniq.axonserver.autocluster.first': `localhost:${(await nodes.ports('one')).internal}`,
      'axoniq.axonserver.autocluster.contexts': '_admin,default'
    }
    await Promise.all(NODES.map(name => nodes.start(name, { properties })))
    const leader = async () => {
      let found: string | null | undefined
      await until('the context has three replicas and a leader', async () => {
        const contexts = await nodes.contexts('one')
        found = contexts.find(({ context }) => context === 'default')?.leader
        return (
          Boolean(found) && contexts.every(({ roles, changePending }) => roles.length === 3 && !changePending)
        )
      })
      return found!
    }
    await leader()
    const servers = NODES.map(name => nodes.server(name).address).join()
    const application4 = startCounterApplication(t, { name: '4', classPath: version4, servers }, ['a', 'b'])
    await application4.waitForProgress()
    const client = new EventClient(nodes.server('one').address)
    t.teardown(() => client.close())
    await until(
      'version 4 has stored a snapshot',
      async () => (await client.snapshots('a').catch(() => [])).length > 0
    )

    await until(
      'the conversion is accepted',
      async () => (await nodes.run('two', 'convert-context', '-c', 'default', '--yes')).exitCode === 0
    )
    const application5 = startCounterApplication(t, { name: '5', classPath: version5, servers }, [
      'a',
      'b',
      'created-by-5'
    ])
    await application5.waitForProgress()
    application4.counters.push('created-by-5')
    await Promise.all([application4.waitForProgress(), application5.waitForProgress()])
    const killed = await leader()
    await nodes.kill(killed)
    await Promise.all([application4.waitForProgress(), application5.waitForProgress()])
    await nodes.start(killed, { properties })
    await application4.stop()
    // The aggregate-based storage engine fails on events from version 4, because they have no revision (AxonFramework#4625).
    const byAggregate = startCounterApplication(t, { name: '5-by-aggregate', classPath: version5, servers }, [
      'numbered-from-1'
    ])
    await byAggregate.waitForProgress()
    application5.counters.push('numbered-from-1')
    await Promise.all([byAggregate.waitForProgress(), application5.waitForProgress()])
    await Promise.all([byAggregate.stop(), application5.stop()])

    for (const name of NODES) {
      const events = await storedEvents(nodes.server(name).address)
      for (const id of application5.counters) {
        const values = events.filter(({ counter }) => counter === id).map(({ value }) => value)
        t.same(
          values,
          [...values.keys()],
          `${name}: each update of ${id} saw every earlier update exactly once`
        )
      }
      const updates = new Set(events.map(({ update }) => update))
      t.equal(updates.size, events.length, 'no update is stored twice')
      t.same(
        [...application4.confirmed(), ...application5.confirmed(), ...byAggregate.confirmed()].filter(
          update => !updates.has(update)
        ),
        [],
        'no acknowledged update is lost'
      )
    }
  }
)

t.test(
  'projections of Axon Framework 4 and 5 on classic contexts continue after a clean restart',
  options,
  async t => {
    const [version4, version5] = [await javaProject('framework'), await javaProject('framework5')]
    const nodes = new ClusterProcesses()
    t.teardown(() => nodes.remove())
    const properties = {
      'axoniq.axonserver.autocluster.first': `localhost:${(await nodes.ports('one')).internal}`,
      'axoniq.axonserver.autocluster.contexts': '_admin,default'
    }
    const { address } = await nodes.start('one', { properties })
    await nodes.settled('one')
    const programs = Object.entries({
      4: counterProgram(version4, address, '4', 'default'),
      5: counterProgram(version5, address, '5-by-aggregate', 'default')
    })
    t.teardown(() => Promise.all(programs.map(([, program]) => program.end(0))))
    const project = async (update: string) => {
      await nodes.settled('one')
      const client = new EventClient(address)
      const data = Buffer.from(JSON.stringify({ counter: update, value: 0, update }))
      // The aggregate-based storage engine of version 5 needs a revision.
      const payload = { type: 'myelin.compat.counter.Counted', revision: '0.0.1', data }
      const event = {
        messageIdentifier: update,
        aggregateIdentifier: update,
        aggregateSequenceNumber: 0,
        aggregateType: 'Counter',
        timestamp: Date.now(),
        payload,
        metaData: {},
        snapshot: false
      }
      await client.appendEncoded([encodeMessage(Event, event)]).finally(() => client.close())
      for (const [version, program] of programs)
        await t.resolves(program.printed(`projected ${update}`, 1, 60_000), `version ${version}, ${update}`)
    }
    await Promise.all(programs.map(([, program]) => program.printed('projecting', 1, DEADLINE_MS)))
    await project('before-the-restart')
    t.equal(await nodes.server('one').stop(), 0)
    await nodes.start('one', { properties })
    await project('after-the-restart')
  }
)

/** Starts the counter application, and has it update the counters round-robin until it is stopped. */
function startCounterApplication(
  t: Test,
  { name, classPath, servers }: { name: string; classPath: string; servers: string },
  counters: string[]
) {
  const program = counterProgram(classPath, servers, name)
  const outputMatches = (pattern: RegExp) => program.output.match(pattern) ?? []
  const confirmed = (counter = '') => outputMatches(new RegExp(`(?<=^confirmed )${counter}.*(?=\n)`, 'gm'))
  let isStopped = false
  const work = async () => {
    for (let sentCount = 0; !isStopped; await Promise.all(currentRounds.values())) {
      for (const counter of [...counters, ...counters])
        program.send(`${counter} ${counter}/${name}/${sentCount++}`)
      currentRounds.set(name, program.printed('done', sentCount, DEADLINE_MS))
    }
  }
  const working = work()
  t.teardown(() => {
    isStopped = true
    return program.end(0)
  })
  return {
    counters,
    confirmed,
    /** Waits until more updates of every counter have been acknowledged. */
    async waitForProgress() {
      const goals = counters.map(counter => confirmed(counter).length + UPDATES_PER_STEP / counters.length)
      const isReached = () => goals.every((goal, i) => confirmed(counters[i]).length >= goal)
      await Promise.race([working, until(`${name} makes progress`, isReached, DEADLINE_MS)]).catch(
        (error: Error) => {
          throw new Error(`${error.message}\n${program.output.slice(-2000)}`)
        }
      )
    },
    async stop() {
      isStopped = true
      await working
      t.comment(`${name}: ${confirmed().length} confirmed, ${outputMatches(/^failed/gm).length} failed`)
    }
  }
}

async function storedEvents(address: string): Promise<{ counter: string; value: number; update: string }[]> {
  const client = new BytesClient(address)
  let messages: Buffer[] = []
  await until(`${address} responds`, async () => {
    messages = await client
      .serverStream(SOURCE, sourceRequest({ from: 0, criteria: [] }))
      .toArray()
      .catch(() => [])
    return messages.length > 0
  }).finally(() => client.close())
  return messages.flatMap(message => {
    const { result } = decodeMessage(SourceEventsResponse, message)
    return result?.$case === 'event' ? [JSON.parse(String(result.value.event!.payload))] : []
  })
}
