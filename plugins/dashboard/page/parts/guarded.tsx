import type { ComponentChildren } from 'preact'
import { useErrorBoundary } from 'preact/hooks'
import { Refusal } from './layout.js'

/** Says so if its children cannot be drawn. Without it the page would stand still, and show old figures as new ones. */
export function Guarded({ children }: { children: ComponentChildren }) {
  const [error] = useErrorBoundary(error => reportError(error))
  if (error === undefined) return <>{children}</>
  return (
    <Refusal
      words={`This view cannot be shown (${error}). Reload the page: the node may have been upgraded.`}
    />
  )
}
