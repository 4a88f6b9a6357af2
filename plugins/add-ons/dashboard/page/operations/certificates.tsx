import type { FindingKind, NodeReport, PortCertificate, State } from '../../state.js'
import { Heading, Status } from '../components/layout.js'
import { Table } from '../components/table.js'
import { formatCount, formatNames, NO_VALUE } from '../format.js'
import { Findings } from '../views/findings.js'
import { NodeReports } from './reports.js'

const FINDING_KINDS: readonly FindingKind[] = ['credentialExpiring', 'certificateRejected']
/** The ports that every node has. They are listed even without TLS, so that an unprotected one stands out. */
const PORTS: Readonly<Record<string, string>> = { grpc: 'Clients (gRPC)', internal: 'Internal', http: 'HTTP' }

/** Shows the certificate that each port of each node serves. */
export function Certificates({ state }: { state: State }) {
  return (
    <>
      <Heading
        title="Certificates"
        note="The certificates in use. To renew one, replace its files: the node loads them without a restart."
      />
      <Findings kinds={FINDING_KINDS} state={state} />
      <NodeReports state={state}>
        {reports => (
          <>
            {reports.every(({ certificates }) => Object.keys(certificates).length === 0) && <HowToEnable />}
            <PortTable reports={reports} />
          </>
        )}
      </NodeReports>
    </>
  )
}

function PortTable({ reports }: { reports: readonly NodeReport[] }) {
  const rows = reports.flatMap(({ node, certificates }) =>
    Object.keys({ ...PORTS, ...certificates }).map(port => ({
      node,
      port: PORTS[port] ?? 'Actuator',
      certificate: certificates[port]
    }))
  )
  return (
    <Table
      title="Ports"
      rows={rows}
      textOf={row => `${row.node} ${row.port} ${row.certificate?.names ?? ''}`}
      columns={[
        { title: 'Node', cell: row => row.node },
        { title: 'Port', cell: row => row.port },
        { title: 'State', cell: row => stateOf(row.certificate) },
        { title: 'Names', cell: row => formatNames(row.certificate?.names ?? []) },
        { title: 'Issuer', cell: row => row.certificate?.issuer ?? NO_VALUE },
        { title: 'Valid until', cell: row => validityOf(row.certificate) },
        { title: 'CA valid until', cell: row => <time>{row.certificate?.authoritiesUntil ?? NO_VALUE}</time> }
      ]}
    />
  )
}

function stateOf(certificate: PortCertificate | undefined) {
  if (certificate === undefined) return <Status is="degraded">No TLS</Status>
  const { expiry, refused } = certificate
  return (
    <>
      {expiry === 'expired' && <Status is="broken">Expired</Status>}
      {expiry === 'soon' && <Status is="degraded">Expires soon</Status>}
      {expiry === undefined && <Status is={refused ? 'degraded' : 'works'}>Valid</Status>}
      {refused && <small>The updated files were rejected: {refused}</small>}
    </>
  )
}

function validityOf(certificate: PortCertificate | undefined) {
  if (certificate === undefined) return NO_VALUE
  const { validUntil, daysLeft } = certificate
  return (
    <>
      <time>{validUntil}</time>
      {daysLeft >= 0 && <small>{formatCount(daysLeft, 'day')} left</small>}
    </>
  )
}

function HowToEnable() {
  return (
    <div class="callout degraded">
      <h2>No port uses TLS</h2>
      <p>
        Events, tokens and passwords cross the network unencrypted. See <code>docs/how-to/enable-tls.md</code>
        .
      </p>
    </div>
  )
}
