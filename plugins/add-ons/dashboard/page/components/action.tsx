import { signal, useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import type { Severity } from '../../state.js'
import { Button } from './layout.js'

const NOTICE_MS = 6000

export interface Notice {
  readonly message: string
  /** Absent if the change succeeded without a warning. */
  readonly severity?: Exclude<Severity, 'works'>
}

export const notice = signal<Notice | undefined>(undefined)

interface ActionProps {
  readonly label: string
  readonly run: () => Promise<string>
  readonly isPossible?: boolean
  /** If set, the button is a toggle and this is its state. */
  readonly isOn?: boolean
}

/** A button that applies a change immediately. Double clicks are ignored, as are any clicks while the change is in progress. */
export function ActionButton({ label, run, isPossible = true, isOn }: ActionProps) {
  const isBusy = useSignal(false)
  const act = async ({ detail: clicks }: MouseEvent) => {
    if (isBusy.value || clicks > 1) return
    isBusy.value = true
    notice.value = await run().then(
      message => ({ message }),
      (error: Error) => ({ message: error.message, severity: 'broken' as const })
    )
    isBusy.value = false
  }
  return (
    <Button
      label={label}
      disabled={!isPossible}
      aria-disabled={isBusy.value}
      aria-pressed={isOn}
      onClick={act}
    />
  )
}

/** Shows the result of the last change. An error or a warning stays visible until it is dismissed. */
export function NoticeToast() {
  const shown = notice.value
  const dismiss = () => {
    notice.value = undefined
  }
  useEffect(() => {
    const timer = shown?.severity ? undefined : setTimeout(dismiss, NOTICE_MS)
    return () => clearTimeout(timer)
  }, [shown])
  return (
    <div class="notice" role="status">
      {shown && (
        <p class={`callout row ${shown.severity ?? 'works'}`}>
          {shown.message || 'Done'}
          <Button label="Dismiss" onClick={dismiss} />
        </p>
      )}
    </div>
  )
}
