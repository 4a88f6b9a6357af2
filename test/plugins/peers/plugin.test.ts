import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import grpc from '../../../plugins/grpc/index.js'
import peers from '../../../plugins/peers/index.js'
import { all, contribute, definePlugin, HealthCheck, type Plugin } from '../../../src/kernel/index.js'
import { Kernel } from '../../../src/kernel/kernel.js'
import { callNode, NodeCalls, NodeService, PeerConnectivity } from '../../../src/peers/index.js'
import { GrpcService, unaryMethod } from '../../../src/wire/grpc/index.js'
import { freePorts } from '../../support/free-ports.js'
import { startNode } from './transports.js'

const forClients = unaryMethod('/test.Clients/Echo', message => message, { operation: 'OPEN' })
const forNodes = unaryMethod('/test.Nodes/Caller', (_, call) => Buffer.from(call.peer), { anyContext: true })

const services = definePlugin({
  name: 'services',
  version: '1.0.0',
  kernel: '*',
  services: [
    contribute(GrpcService, {}, () => ({ methods: [forClients] })),
    contribute(NodeService, NodeCalls, () => ({ methods: [forNodes] }))
  ]
})

interface Changes {
  readonly output?: string[]
  readonly properties?: readonly string[]
  readonly plugins?: readonly Plugin[]
}

async function start(t: Test, name: string, port: number, changes: Changes = {}) {
  const { output = [], properties = [], plugins = [peers, grpc, services] } = changes
  const cwd = mkdtempSync(join(tmpdir(), 'myelin-peers-'))
  const kernel = await Kernel.start({
    argv: [
      '--axoniq.axonserver.port=0',
      '--spring.config.location=optional:none/',
      `--axoniq.axonserver.name=${name}`,
      '--axoniq.axonserver.hostname=localhost',
      `--axoniq.axonserver.internal-port=${port}`,
      ...properties
    ],
    env: {},
    cwd,
    plugins,
    output: {
      write: (text: string, done?: () => void) => {
        output.push(text)
        done?.()
        return true
      }
    }
  })
  t.teardown(async () => {
    await kernel.stop()
    rmSync(cwd, { recursive: true })
  })
  const call = (target: string | number, path: string) => {
    const peer = typeof target === 'string' ? target : { host: 'localhost', port: target }
    return callNode(kernel.resolve(NodeCalls), peer, { path }, Buffer.from('x'), {
      timeoutMs: 5000
    }).then(String)
  }
  return { kernel, call }
}

t.test('a node serves both client methods and node-only methods to its peers until it stops', async t => {
  const [portA, portB] = (await freePorts(2)) as [number, number]
  const a = await start(t, 'a', portA)
  const b = await start(t, 'b', portB)
  t.equal(await a.call(portB, forNodes.path), 'a')
  t.equal(await b.call('a', forNodes.path), 'b', 'the address comes from the handshake')
  t.equal(await a.call(portB, forClients.path), 'x')
  const { resolve } = b.kernel
  resolve(PeerConnectivity).setMembers(new Map([['a', { host: 'localhost', port: portA }]]))
  t.equal(resolve(PeerConnectivity).problem, undefined)
  const health = resolve(all(HealthCheck)).find(({ name }) => name === 'peers')
  t.match((await health!.check()).details, { 'node.a': /connected/ })
  t.strictSame(await b.kernel.stop(), [])
  await t.rejects(a.call(portB, forNodes.path), { code: 'AXONIQ-1500' })
})

t.test('logs an actionable warning if the internal port is in use', async t => {
  const [port] = (await freePorts(1)) as [number]
  await start(t, 'a', port)
  const output: string[] = []
  const b = await start(t, 'b', port, { output })
  t.match(b.kernel.resolve(PeerConnectivity).problem, /is already in use by another process/)
  t.match(output.join(''), /peers cannot reach this node/)
  t.equal(await b.call(port, forNodes.path), 'b', 'the node can still call others')
})

t.test('an empty internal token is ignored and does not admit a node', async t => {
  const [port] = (await freePorts(1)) as [number]
  await start(t, 'a', port, {
    properties: [
      '--axoniq.axonserver.accesscontrol.enabled=true',
      '--axoniq.axonserver.accesscontrol.internal-token=the common token',
      '--myelin.accesscontrol.previous-internal-token='
    ],
    plugins: [peers, services]
  })
  const ask = async (name: string, token: string) => {
    const { network } = await startNode(t, name, new Map(), { tokens: [token] })
    const target = { host: 'localhost', port }
    return String(
      await callNode(network.calls, target, { path: forNodes.path }, Buffer.from('x'), { timeoutMs: 5000 })
    )
  }
  t.equal(await ask('member', 'the common token'), 'member')
  await t.rejects(ask('stranger', ''), { message: /internal token/ })
})
