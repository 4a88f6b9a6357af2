import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { eventually } from '../../test/plugins/rest/http-client.js'
import { BytesClient } from '../../test/support/bytes-client.js'
import type { PlainCriterion, PlainEvent, PlainSelection } from '../../test/support/dcb-messages.js'
import { freePorts } from '../../test/support/free-ports.js'
import { killOnExit } from '../../test/support/process-guard.js'
import type { TaggedStore } from './tagged-client.js'

const SERVICE = '/umadb.v1.DCB'
const BYTES = WireType.LengthDelimited

/** An UmaDB 0.7 process with default settings. Its positions start at 1, so "after a position" is the same as "from a marker". */
export class UmaStore implements TaggedStore {
  private constructor(
    private readonly child: ChildProcess,
    private readonly client: BytesClient,
    private readonly directory: string
  ) {}

  static async start(program: string): Promise<UmaStore> {
    const address = `127.0.0.1:${(await freePorts(1))[0]}`
    const directory = mkdtempSync(join(tmpdir(), 'umadb-'))
    const child = spawn(program, ['--listen', address, '--db-path', directory], {
      stdio: 'ignore',
      detached: true
    })
    killOnExit(child)
    const client = new BytesClient(address)
    await eventually('UmaDB responds', () =>
      client.unary(`${SERVICE}/Head`, Buffer.alloc(0)).then(
        () => true,
        () => false
      )
    )
    return new UmaStore(child, client, directory)
  }

  async append(events: readonly PlainEvent[], unless?: PlainSelection): Promise<number> {
    const request = new BinaryWriter()
    for (const { id, name, tags, payloadBytes = 0 } of events) {
      request.tag(1, BYTES).fork().tag(1, BYTES).string(name)
      for (const tag of tags) request.tag(2, BYTES).string(tag)
      request.tag(3, BYTES).bytes(Buffer.alloc(payloadBytes, 'x')).tag(4, BYTES).string(id).join()
    }
    if (unless !== undefined)
      withQuery(request.tag(2, BYTES).fork(), unless.criteria)
        .tag(2, WireType.Varint)
        .uint64(unless.from)
        .join()
    const response = new BinaryReader(
      await this.client.unary(`${SERVICE}/Append`, Buffer.from(request.finish()))
    )
    response.tag()
    return Number(response.uint64())
  }

  async count(criterion: PlainCriterion): Promise<number> {
    const request = Buffer.from(withQuery(new BinaryWriter(), [criterion]).finish())
    let events = 0
    for await (const message of this.client.serverStream(`${SERVICE}/Read`, request)) {
      for (const reader = new BinaryReader(message); reader.pos < reader.len; ) {
        const [field, type] = reader.tag()
        if (field === 1) events++
        reader.skip(type)
      }
    }
    return events
  }

  async stop(): Promise<void> {
    this.client.close()
    if (this.child.kill('SIGKILL')) await once(this.child, 'exit')
    rmSync(this.directory, { recursive: true })
  }
}

function withQuery(message: BinaryWriter, criteria: readonly PlainCriterion[]): BinaryWriter {
  message.tag(1, BYTES).fork()
  for (const { names = [], tags = [] } of criteria) {
    message.tag(1, BYTES).fork()
    for (const name of names) message.tag(1, BYTES).string(name)
    for (const tag of tags) message.tag(2, BYTES).string(tag)
    message.join()
  }
  return message.join()
}
