import { readFileSync } from 'node:fs'
import { HttpStatusError } from './admin-client.js'
import type { AdminCommand } from './admin-command.js'

const PATH = '/v1/cluster/upload-license'

export const updateLicense: AdminCommand = {
  name: 'update-license',
  group: 'Cluster',
  summary: 'upload a license file (no effect)',
  description:
    'Provided for compatibility with scripts written for Axon Server. Myelin does not need a license key, and discards the file.',
  options: [{ flags: '-f, --file <path>', description: 'the license file', isRequired: true }],
  example: 'update-license -f axoniq.license',
  run: async (args, client) => {
    await client.upload(PATH, read(args.required('file')), {
      part: 'licenseFile',
      fileName: 'axoniq.license'
    })
    return ''
  }
}

function read(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    throw new HttpStatusError(`${path}: ${(error as Error).message}`, 404, PATH)
  }
}
