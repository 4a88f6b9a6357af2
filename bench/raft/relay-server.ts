import { connect, createServer } from 'node:net'

/** A TCP relay that runs in its own process and forwards bytes to and from the port given as its argument. */
const target = Number(process.argv[2])
const server = createServer(near => {
  const far = connect(target, '127.0.0.1')
  for (const [from, to] of [
    [near, far],
    [far, near]
  ] as const) {
    from.setNoDelay(true)
    from.on('data', bytes => to.write(bytes))
    from.on('error', () => {})
    from.on('close', () => to.destroy())
  }
})
server.listen(0, '127.0.0.1', () => process.send?.((server.address() as { port: number }).port))
