/**
 * The headers in which a list of the whole cluster names the nodes whose part is missing: URL-encoded, joined by commas. The body has no
 * place for them, because the protocol makes it a bare array.
 */
export const MISSING_NODE_HEADERS = { silent: 'Myelin-Silent-Nodes', older: 'Myelin-Older-Nodes' } as const
