import assert from 'node:assert/strict'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../support/until.js'
import type { BankProcess, Deposit } from './bank-process.js'
import { Deployment, type Stack } from './deployment.js'

/** Sends one request, through two callers that are connected to different nodes. */
type Send = (deposit: Deposit, callers: readonly [BankProcess, BankProcess], index: number) => Promise<void>

interface Load {
  /** The minimum. Requests continue until the last kill is over. */
  readonly requests: number
  readonly concurrency: number
  /** Leaders and instances are killed in turn. */
  readonly kills: number
}

const IDLE: Load = { requests: 50, concurrency: 1, kills: 0 }
const CALM: Load = { requests: 100, concurrency: 8, kills: 0 }
const WITH_KILLS: Load =
  process.env.CI_FULL === '1' ? { ...CALM, requests: 5000, kills: 12 } : { ...CALM, requests: 300, kills: 2 }

export async function checkGuarantees(t: Test, stack: Stack): Promise<void> {
  const deployment = new Deployment(t, stack)
  await deployment.start()
  await t.test('queries', t => checkQueries(t, deployment, stack))
  await t.test('commands', t => checkCommands(t, deployment))
}

async function checkQueries(t: Test, deployment: Deployment, stack: Stack): Promise<void> {
  t.not(await countStale(deployment, 'plain-read', CALM), 0, 'without a rule, some answers are stale')
  await deployment.setRule('consistency.deposits', ['queries=*FindDeposit', ...stack.consumer])
  t.equal(await countStale(deployment, 'read', WITH_KILLS), 0, 'with a rule, no answer is stale')
  t.comment(`a query is answered ${await medianDelayMs(deployment)} ms after its projection (median)`)
}

async function checkCommands(t: Test, deployment: Deployment): Promise<void> {
  t.ok(
    (await retryAll(deployment, 'plain-retry', CALM)).includes(2),
    'without a rule, some retries are stored'
  )
  await deployment.setRule('idempotency.deposits', ['commands=*Deposit'])
  t.same(
    await retryAll(deployment, 'retry', WITH_KILLS),
    [1],
    'with a rule, each command has one transaction'
  )
}

async function countStale(deployment: Deployment, name: string, load: Load): Promise<number> {
  const stale: string[] = []
  await run(deployment, name, load, async (deposit, [writer, reader]) => {
    await writer.succeed('deposit', deposit)
    const answer = await reader.succeed('find', deposit)
    assert.match(answer, /^(true|false)$/)
    if (answer === 'false') stale.push(deposit.request)
  })
  // An event that the application has dropped is another fault than an early answer, and must not pass for one in the control run.
  await until('the projection has handled the deposits that queries missed', () =>
    stale.every(request => existsSync(join(deployment.readModel, request)))
  )
  return stale.length
}

async function medianDelayMs(deployment: Deployment): Promise<number> {
  const delaysMs: number[] = []
  await run(deployment, 'idle', IDLE, async (deposit, [writer, reader]) => {
    await writer.succeed('deposit', deposit)
    await reader.succeed('find', deposit)
    delaysMs.push(Date.now() - statSync(join(deployment.readModel, deposit.request)).mtimeMs)
  })
  return Math.round(delaysMs.sort((a, b) => a - b)[delaysMs.length >> 1]!)
}

/** Drops the response to each command and retries it. Returns the distinct numbers of transactions that the commands have. */
async function retryAll(deployment: Deployment, name: string, load: Load): Promise<number[]> {
  const requests = await run(deployment, name, load, async (deposit, [first, second], index) => {
    const dropped = first.attempt('deposit', deposit)
    // A third of the retries follow the first attempt. The others overlap it, through the same node or another.
    if (index % 3 === 0) await dropped
    await (index % 3 === 1 ? first : second).succeed('deposit', deposit)
    await dropped
  })
  const transactions = await deployment.transactions()
  return [...new Set(requests.map(request => transactions.get(request) ?? 0))]
}

/** Sends the requests, with the kills spread among them, and returns their names. */
async function run(deployment: Deployment, name: string, load: Load, send: Send): Promise<string[]> {
  const requests: string[] = []
  let goal = load.kills === 0 ? load.requests : Number.POSITIVE_INFINITY

  async function sendAll(worker: number): Promise<void> {
    for (let sent = 0; requests.length < goal; sent++) {
      const index = requests.length
      const deposit = { account: `${name}-${worker}-${sent >> 2}`, request: `${name}-${index}` }
      requests.push(deposit.request)
      await send(deposit, [deployment.callers[index % 2]!, deployment.callers[1 - (index % 2)]!], index)
    }
  }

  async function killAll(): Promise<void> {
    const step = load.requests / (load.kills + 1)
    for (let kill = 1; kill <= load.kills; kill++) {
      const due = Math.max(kill * step, requests.length + 2 * load.concurrency)
      await until(`request ${due} is sent`, () => requests.length >= due, 180_000)
      await (kill % 2 === 1 ? deployment.restartLeader() : deployment.restartInstance())
    }
    goal = Math.max(load.requests, requests.length + 2 * load.concurrency)
  }

  await Promise.all([killAll(), ...Array.from({ length: load.concurrency }, (_, worker) => sendAll(worker))])
  return requests
}
