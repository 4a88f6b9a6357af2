import { token } from './token.js'

/** Where a browser finds this node's dashboard. The start logs it last. */
export interface DashboardAddress {
  /** Set by the plugin that opens the HTTP port, once it listens. Stays undefined on a node without a dashboard. */
  url?: string
}

export const DashboardAddress = token<DashboardAddress>('kernel/DashboardAddress@1')
