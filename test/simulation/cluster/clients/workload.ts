import { between, pick, randomFor } from '../../world/randoms.js'
import type { ClusterWorld } from '../cluster-world.js'
import { EntityClient } from './entity-client.js'
import { ParkingClient } from './parking-client.js'
import { RetryingClient } from './retrying-client.js'
import { CONTEXT_NAMES } from './routing.js'
import { StreamClients } from './stream-clients.js'

const ENTITY_CLIENTS = 3

/** Starts all clients. The returned function stops them, and resolves once their last operations have completed. */
export function startWorkload(world: ClusterWorld): () => Promise<unknown> {
  const random = randomFor(world.config.seed, 'clients')
  let isStopped = false
  const repeat = async (work: () => Promise<void>) => {
    while (!isStopped) {
      await work()
      await world.sleep(between(random, 10, world.isCalm ? 2500 : 1200))
    }
  }
  const entities = new EntityClient(world, random)
  const streams = new StreamClients(world, random)
  const retrying = new RetryingClient(world, random)
  const parking = new ParkingClient(world, random)
  const clients = [
    ...Array.from({ length: ENTITY_CLIENTS }, () =>
      repeat(() => entities.work(pick(random, ['default', ...CONTEXT_NAMES])))
    ),
    ...(world.has('receipts') ? [repeat(() => retrying.work(pick(random, CONTEXT_NAMES)))] : []),
    repeat(() => streams.track(pick(random, CONTEXT_NAMES))),
    ...(world.has('streams')
      ? [repeat(() => parking.work(pick(random, ['default', ...CONTEXT_NAMES])))]
      : []),
    ...(world.has('streams') ? [repeat(() => streams.consume(pick(random, CONTEXT_NAMES)))] : [])
  ]
  for (const client of clients) world.spawn(client)
  return () => {
    isStopped = true
    return Promise.all(clients)
  }
}
