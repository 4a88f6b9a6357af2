/** Keeps the page up to date: fetches it again and replaces the parts that have changed. Tables keep their scroll position. */
export const PAGE_SCRIPT = `
const everyMs = 2000
const stale = document.getElementById('stale')
let answeredAt = new Date()
async function refresh() {
  try {
    const response = await fetch(location.href, { headers: { Accept: 'text/html' }, signal: AbortSignal.timeout(5000) })
    if (!response.ok) throw new Error(response.statusText)
    const fresh = new DOMParser().parseFromString(await response.text(), 'text/html')
    for (const part of document.querySelectorAll('[data-live]')) {
      const next = fresh.getElementById(part.id)
      if (!next || next.innerHTML === part.innerHTML) continue
      const scrolled = [...part.querySelectorAll('.sheet')].map(sheet => sheet.scrollLeft)
      part.innerHTML = next.innerHTML
      part.querySelectorAll('.sheet').forEach((sheet, i) => { sheet.scrollLeft = scrolled[i] || 0 })
    }
    answeredAt = new Date()
    stale.hidden = true
  } catch {
    stale.textContent = 'No answer since ' + answeredAt.toLocaleTimeString() + '. This is how it was then.'
    stale.hidden = false
  }
}
async function run() {
  if (!document.hidden) await refresh()
  setTimeout(run, everyMs)
}
setTimeout(run, everyMs)
document.addEventListener('visibilitychange', () => document.hidden || refresh())
`
