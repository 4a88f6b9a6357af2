import type { EventPage } from '../../state.js'
import { Button } from '../components/layout.js'
import { encodeQueryString, navigate, route } from '../route.js'

const COUNT = 25

/** Returns the path from which to fetch the page of events that the URL names. */
export function pagePath(context: string): string {
  const { aggregate, tag, token, sequence, since } = route.value.parameters
  const from = aggregate ? sequence : token
  return `internal/dashboard/events?${encodeQueryString({ context, aggregate, tag, from, since, count: COUNT })}`
}

/** The buttons that lead to the other pages of events. */
export function PageButtons({
  context,
  page,
  onNewest
}: {
  context: string
  page: EventPage
  onNewest?: () => void
}) {
  const { aggregate, tag } = route.value.parameters
  const { events, firstPosition, lastPosition } = page
  const first = events[0]?.position ?? lastPosition + 1
  const { previousPage = first - COUNT, nextPage = first + COUNT } = page
  const showFrom = (position?: number) =>
    navigate('events', { context, aggregate, tag, [aggregate ? 'sequence' : 'token']: position })
  const showNewest = () => {
    showFrom(undefined)
    onNewest?.()
  }
  return (
    <>
      <Button label="Oldest" disabled={first <= firstPosition} onClick={() => showFrom(firstPosition)} />
      <Button
        label="Previous"
        disabled={first <= firstPosition}
        onClick={() => showFrom(Math.max(firstPosition, previousPage))}
      />
      <Button label="Next" disabled={nextPage > lastPosition} onClick={() => showFrom(nextPage)} />
      <Button label="Newest" onClick={showNewest} />
    </>
  )
}
