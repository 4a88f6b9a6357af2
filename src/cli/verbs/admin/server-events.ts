export interface ServerEvent {
  /** Empty if the event has none. */
  readonly name: string
  readonly data: string
}

/** The server-sent events in a text that arrives in pieces. Comments are left out. */
export async function* serverEvents(pieces: AsyncIterable<string>): AsyncGenerator<ServerEvent> {
  let rest = ''
  for await (const piece of pieces) {
    const blocks = (rest + piece).split('\n\n')
    rest = blocks.pop()!
    for (const lines of blocks.map(block => block.split('\n'))) {
      const field = (prefix: string) =>
        lines
          .filter(line => line.startsWith(prefix))
          .map(line => line.slice(prefix.length))
          .join('\n')
      const data = field('data:')
      if (data !== '') yield { name: field('event:'), data }
    }
  }
}
