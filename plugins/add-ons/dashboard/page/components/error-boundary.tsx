import type { ComponentChildren } from 'preact'
import { useErrorBoundary } from 'preact/hooks'
import { ErrorMessage } from './layout.js'

/** Shows an error if its children fail to render. Without it, the dashboard would freeze and show stale stats as if they were current. */
export function ErrorBoundary({ children }: { children: ComponentChildren }) {
  const [error] = useErrorBoundary(error => reportError(error))
  if (error === undefined) return <>{children}</>
  return (
    <ErrorMessage
      message={`This view cannot be displayed (${error}). Reload the page: the node may have been upgraded.`}
    />
  )
}
