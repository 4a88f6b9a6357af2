import {
  accepted,
  body,
  CHANGE_ERRORS,
  DONE,
  FLAG,
  group,
  inPath,
  json,
  NAME,
  object,
  optional,
  TEXT,
  text
} from './shapes.js'

const ADDRESSES = {
  name: 'node-1',
  hostName: 'node-1.example.com',
  grpcPort: 8124,
  httpPort: 8024,
  internalHostName: 'node-1',
  grpcInternalPort: 8224
}
const LISTED_NODE = { ...ADDRESSES, connected: true }
const FIRST_CONTEXT = optional('context', 'Name of the first context', { ...TEXT, default: 'default' })
const INIT_ERRORS = ['AXONIQ-2306', 'AXONIQ-2308', ...CHANGE_ERRORS] as const

export const NODE_NAME = inPath('node', 'Name of the node', 'node-2')

export const CLUSTER = group('Cluster', {
  nodes: {
    summary: 'List the nodes',
    answers: { 200: json('Sorted by name. `connected`: the asked node reaches it.', [LISTED_NODE]) }
  },
  node: {
    summary: 'Get one node',
    parameters: [NODE_NAME],
    answers: { 200: json('The node', LISTED_NODE) },
    errors: ['AXONIQ-1301']
  },
  verdict: {
    summary: 'Find out whether all is well',
    answers: {
      200: json(
        '`severity` is `works`, `degraded` or `broken`. `since` is in milliseconds since the epoch.',
        {
          severity: 'degraded',
          findings: [
            {
              kind: 'nodeSilent',
              severity: 'degraded',
              contexts: ['default'],
              nodes: ['node-3'],
              since: 1766486400000,
              title: 'node-3 does not answer',
              meaning: 'Everything works',
              remedy: 'Start node-3 again'
            }
          ]
        }
      )
    }
  },
  init: {
    summary: 'Found a cluster on this node',
    details: 'Creates `_admin` and the first context. Repeating it changes nothing.',
    parameters: [FIRST_CONTEXT],
    answers: { 202: accepted('Accepted') },
    errors: INIT_ERRORS
  },
  initV2: {
    summary: 'Found a cluster on this node, as newer clients do',
    parameters: [
      optional('initialContext', 'Takes the place of `context`'),
      FIRST_CONTEXT,
      optional('dcb', 'Asks for dynamic consistency boundaries', FLAG)
    ],
    answers: { 202: accepted('Accepted init cluster request') },
    errors: INIT_ERRORS
  },
  join: {
    summary: 'Let this node join a cluster',
    details:
      'Send it to the new node. It joins all contexts, unless `context` (names, joined by commas) or `noContexts` is given.',
    body: body(
      'A node of the cluster, as the new node reaches it',
      object(
        { internalHostName: NAME },
        {
          internalGrpcPort: { type: 'integer', minimum: 1, maximum: 65535, default: 8224 },
          context: TEXT,
          noContexts: FLAG
        }
      ),
      { internalHostName: 'node-1', internalGrpcPort: 8224 }
    ),
    answers: { 202: accepted('Node node-2 has joined the cluster of node-1:8224') },
    errors: [
      'AXONIQ-1302',
      'AXONIQ-1500',
      'AXONIQ-2306',
      'AXONIQ-2307',
      'AXONIQ-2500',
      'AXONIQ-2501',
      ...CHANGE_ERRORS
    ]
  },
  removeNode: {
    summary: 'Remove a node from all groups and from the cluster',
    parameters: [NODE_NAME],
    answers: { 200: accepted('Node node-2 removed') },
    errors: ['AXONIQ-1301', 'AXONIQ-2310', ...CHANGE_ERRORS]
  },
  template: {
    summary: 'Get the configuration as a cluster template',
    errors: ['AXONIQ-1100'],
    answers: {
      200: {
        description: 'The file `cluster-template.yml`',
        type: 'application/yaml',
        example: 'axoniq:\n  axonserver:\n    cluster-template:\n      first: node-1:8224\n'
      }
    }
  },
  uploadLicense: {
    summary: 'Accept a license and ignore it',
    details: 'This server needs no license. Existing scripts send one as the part `licenseFile` of a form.',
    answers: { 200: DONE }
  }
})

export const NODE = group('Node', {
  me: {
    summary: 'Describe this node',
    answers: {
      200: json('Its addresses, settings and contexts', {
        ...ADDRESSES,
        authentication: false,
        clustered: true,
        ssl: false,
        adminNode: true,
        developmentMode: false,
        storageContextNames: ['default'],
        contextNames: ['_admin', 'default'],
        pluginsEnabled: true
      })
    }
  },
  version: {
    summary: 'Get the product and its version',
    answers: {
      200: json('The version is that of the protocol.', { productName: 'Myelin', version: '4.6.11' })
    }
  },
  contexts: {
    summary: 'List the contexts that this node stores',
    answers: { 200: json('Their names', ['default']) }
  },
  license: {
    summary: 'List the features, in the form of a license',
    answers: {
      200: json('It never expires.', {
        expiryDate: null,
        edition: 'Enterprise Edition',
        licensee: null,
        featureList: ['MULTI_CONTEXT']
      })
    }
  },
  root: {
    summary: 'See that the server runs',
    answers: { 200: text('Browsers get the dashboard instead.', 'Myelin is running.') }
  }
})
