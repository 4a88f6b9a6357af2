#!/usr/bin/env node
// `three-nodes.mjs [DIRECTORY]` starts a local three-node cluster, using the same commands as an operator would. Data is stored in
// DIRECTORY (default: ./cluster), and the cluster survives a restart. Ctrl-C stops all three nodes. They listen on loopback only,
// unless MYELIN_BIND_ADDRESS is set.
import { spawn } from 'node:child_process'
import { mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

const myelin = fileURLToPath(new URL('../bin/myelin.cjs', import.meta.url))
const directory = resolve(process.argv[2] ?? 'cluster')
const nodes = [1, 2, 3].map(i => ({
  name: `node-${i}`,
  http: 8023 + i,
  grpc: 8123 + i,
  internal: 8223 + i
}))
const START_MS = 60_000
let stopping = false
let isFormed = false

const processes = nodes.map(start)
process.on('SIGINT', () => stop())
process.on('SIGTERM', () => stop())
await Promise.all(nodes.map(waitUntilUp))
if (stopping) await new Promise(() => {})
const [first, ...others] = nodes
await run('init-cluster', '-S', urlOf(first))
for (const node of others)
  await run('register-node', '-S', urlOf(node), '-h', 'localhost', '-p', String(first.internal))
await waitUntilSettled(first)
await run('contexts', '-S', urlOf(first))
isFormed = true
console.log(`
The cluster is ready. Dashboard: ${urlOf(first)}
Applications connect to ${nodes.map(({ grpc }) => `localhost:${grpc}`).join(',')}
Data and logs: ${directory}. Ctrl-C stops the nodes; run the same command to restart them.`)

function start({ name, http, grpc, internal }) {
  const cwd = join(directory, name)
  mkdirSync(cwd, { recursive: true })
  const log = openSync(join(cwd, 'myelin.log'), 'a')
  const properties = {
    'axoniq.axonserver.name': name,
    'axoniq.axonserver.hostname': 'localhost',
    'server.port': http,
    'axoniq.axonserver.port': grpc,
    'axoniq.axonserver.internal-port': internal
  }
  const lines = Object.entries(properties).map(([key, value]) => `${key}=${value}\n`)
  writeFileSync(join(cwd, 'axonserver.properties'), lines.join(''))
  const child = spawn(process.execPath, [myelin, 'start', '--loopback'], {
    cwd,
    stdio: ['ignore', log, log],
    // Detach so that Ctrl-C reaches only this script, which then stops the nodes one at a time.
    detached: true
  })
  child.once('exit', (code, signal) => {
    if (stopping) return
    if (isFormed) {
      console.error(
        `${name} exited (${signal ?? `exit code ${code}`}). Restart it with: cd ${cwd} && ${myelin} start --loopback`
      )
      return
    }
    const last = readFileSync(join(cwd, 'myelin.log'), 'utf8').trim().split('\n').at(-1)
    console.error(`${name} exited with code ${code}: ${last}`)
    void stop(1)
  })
  return child
}

async function waitUntilUp(node) {
  const endMs = Date.now() + START_MS
  while (!stopping) {
    // Check the name, because another server may be using this port.
    const name = await fetch(`${urlOf(node)}/v1/public/me`).then(
      async response => (await response.json()).name,
      () => undefined
    )
    if (name === node.name) return
    if (Date.now() > endMs) throw new Error(`${node.name} is not responding at ${urlOf(node)}`)
    await new Promise(done => setTimeout(done, 100))
  }
}

/** Waits until the new members have caught up and no change is pending. */
async function waitUntilSettled(node) {
  const endMs = Date.now() + START_MS
  const isSettled = ({ changePending, leader }) => !changePending && leader !== null
  while (!stopping && Date.now() < endMs) {
    const contexts = await fetch(`${urlOf(node)}/v1/public/context`).then(response => response.json())
    if (contexts.every(isSettled)) return
    await new Promise(done => setTimeout(done, 100))
  }
}

function run(...args) {
  console.log(`$ myelin ${args.join(' ')}`)
  return new Promise((done, failed) => {
    const child = spawn(process.execPath, [myelin, ...args], { stdio: 'inherit' })
    child.once('exit', code =>
      code === 0 ? done() : failed(new Error(`myelin ${args[0]} exited with code ${code}`))
    )
  })
}

function urlOf({ http }) {
  return `http://localhost:${http}`
}

async function stop(exitCode = 0) {
  if (stopping) return
  stopping = true
  for (const child of processes) {
    if (child.exitCode !== null || child.signalCode !== null) continue
    const ended = new Promise(done => child.once('exit', done))
    child.kill('SIGTERM')
    await ended
  }
  process.exit(exitCode)
}
