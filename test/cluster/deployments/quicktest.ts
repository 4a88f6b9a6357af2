import { readFileSync } from 'node:fs'
import { credentials } from '@grpc/grpc-js'
import { ClientIdentification, PlatformInfo } from '../../../src/wire/generated/control.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { WellBehavedClient } from '../../hostile/support/well-behaved-client.js'
import { BytesClient } from '../../support/bytes-client.js'

/**
 * Usage: `quicktest.js [--tag=NAME=VALUE] [--token=TOKEN] [--ca=FILE] [--cert=FILE --key=FILE] HOST[:PORT]...`
 *
 * Asks each server which node to connect to, then sends a command, appends and reads through that node. Prints the address that each server
 * returned, one per line.
 */
const PORT = 8124
const args = process.argv.slice(2)
const tags = Object.fromEntries(
  args.filter(arg => arg.startsWith('--tag=')).map(arg => arg.slice('--tag='.length).split('='))
)
const option = (name: string) => args.find(arg => arg.startsWith(`--${name}=`))?.slice(name.length + 3)
const [ca, key, cert] = ['ca', 'key', 'cert'].map(name => {
  const file = option(name)
  return file === undefined ? undefined : readFileSync(file)
})
const entryWith = {
  token: option('token'),
  channel: ca && credentials.createSsl(ca, key, cert)
}

for (const server of args.filter(arg => !arg.startsWith('--'))) {
  const entry = new BytesClient(server.includes(':') ? server : `${server}:${PORT}`, undefined, entryWith)
  const client = { clientId: 'quicktest', componentName: 'quicktest', version: '', tags }
  const response = await entry.unary(
    '/io.axoniq.axonserver.grpc.control.PlatformService/GetPlatformServer',
    encodeMessage(ClientIdentification, client)
  )
  const { hostName, grpcPort } = decodeMessage(PlatformInfo, response).primary!
  const address = `${hostName}:${grpcPort}`
  const application = await WellBehavedClient.connect(address, entryWith)
  await application.check()
  application.close()
  entry.close()
  console.log(address)
}
process.exit()
