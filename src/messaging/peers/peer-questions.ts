import type { Clock } from '../../kernel/index.js'
import { callNode, type NodeCalls } from '../../peers/index.js'
import { type UnaryMethod, unaryMethod } from '../../wire/grpc/index.js'
import { GrpcStatus, ServerError } from '../../wire/index.js'

/** What the nodes of a cluster have answered. */
export interface Answers<T> {
  /** By name of the node. */
  readonly answers: ReadonlyMap<string, T>
  /** Names of the nodes that did not answer in time. */
  readonly silent: readonly string[]
  /** Those of the silent nodes that run a release without this question. */
  readonly older: readonly string[]
}

/** Questions to other nodes that have one answer, both as JSON. */
export class PeerQuestions {
  constructor(
    private readonly calls: NodeCalls,
    private readonly clock: Clock
  ) {}

  /** Rejects with the error of the other node, or AXONIQ-1500 if it does not answer. */
  async ask<T>(node: string, path: string, question: unknown, timeoutMs: number): Promise<T> {
    const bytes = Buffer.from(JSON.stringify(question), 'utf8')
    const answer = await callNode(this.calls, node, { path }, bytes, { timeoutMs, clock: this.clock })
    return JSON.parse(answer.toString('utf8')) as T
  }

  async askAll<T>(
    nodes: readonly string[],
    path: string,
    question: unknown,
    timeoutMs: number
  ): Promise<Answers<T>> {
    const answers = new Map<string, T>()
    const silent: string[] = []
    const older: string[] = []
    await Promise.all(
      nodes.map(node =>
        this.ask<T>(node, path, question, timeoutMs).then(
          answer => answers.set(node, answer),
          error => {
            silent.push(node)
            if (error instanceof ServerError && error.status === GrpcStatus.UNIMPLEMENTED) older.push(node)
          }
        )
      )
    )
    return { answers, silent, older }
  }
}

/** Answers the requests of `PeerQuestions` on another node. If `answer` throws, the call fails with that error. */
export function questionMethod<Q>(path: string, answer: (question: Q) => unknown): UnaryMethod {
  return unaryMethod(
    path,
    async request => {
      const question = JSON.parse(request.toString('utf8')) as Q
      return Buffer.from(JSON.stringify(await answer(question)), 'utf8')
    },
    { anyContext: true }
  )
}
