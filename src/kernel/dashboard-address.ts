import { token } from './token.js'

/** The URL of this node's dashboard, which is logged at the end of startup. */
export interface DashboardAddress {
  /** Set by the HTTP plugin once it is listening. Undefined on a node without a dashboard. */
  url?: string
}

export const DashboardAddress = token<DashboardAddress>('kernel/DashboardAddress@1')
