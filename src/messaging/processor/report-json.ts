import type { ConnectedClient } from '../clients/client-registry.js'
import type { ProcessorReport } from './processor-reports.js'

/** A report as nodes exchange it. */
export interface ReportJson extends Omit<ProcessorReport, 'client'> {
  readonly client: Omit<ConnectedClient, 'tags' | 'node'> & {
    readonly tags: Readonly<Record<string, string>>
  }
}

/** Omits the client's tags. No node needs them, and they would be repeated for each event processor. */
export function toReportJson({ client, ...report }: ProcessorReport): ReportJson {
  const { clientId, componentName, version, context, streamId, caller } = client
  return {
    client: { clientId, componentName, version, context, streamId, caller, tags: {} },
    ...report
  }
}

export function fromReportJson({ client, ...report }: ReportJson, node: string): ProcessorReport {
  return { client: { ...client, tags: new Map(Object.entries(client.tags)), node }, ...report }
}
