/** No state is shown by colour alone: each one also has a word. */
export const PAGE_STYLE = `
:root { color-scheme: light dark; --paper: #f7f6f2; --sheet: #fff; --ink: #1d2327; --soft: #5c666d; --line: #dfddd5;
  --accent: #0a6b62; --on-accent: #fff; --bad: #b3261e; --change: #8a5300 }
@media (prefers-color-scheme: dark) {
  :root { --paper: #14181b; --sheet: #1c2226; --ink: #e8eaeb; --soft: #9da8af; --line: #313a40;
    --accent: #6fd6c8; --on-accent: #08312c; --bad: #ff9d94; --change: #f0bd6b }
}
* { box-sizing: border-box }
body { margin: 0; padding: clamp(1rem, 4vw, 3rem); background: var(--paper); color: var(--ink);
  font: 1rem/1.5 system-ui, sans-serif; overflow-wrap: anywhere }
header, main { max-width: 78rem; margin: 0 auto }
header svg { display: block; width: 7.5rem; height: 1.25rem; color: var(--accent) }
h1 { margin: .75rem 0 0; font-size: 1rem; font-weight: 600; color: var(--soft) }
#summary { margin: 0 0 2.5rem }
#summary p { margin: .35rem 0 0; max-width: 70ch }
#summary p:first-child { margin: 0; font-size: clamp(1.35rem, 4vw, 2rem); line-height: 1.25; font-weight: 650; letter-spacing: -.015em }
#stale { margin: 0 0 1.5rem; padding: .75rem 1rem; border: 2px solid var(--bad); border-radius: .5rem; color: var(--bad) }
h2 { margin: 0 0 .5rem; font-size: 1.1rem }
.sheet { margin: 0 0 2.5rem; background: var(--sheet); border: 1px solid var(--line); border-radius: .75rem; overflow-x: auto }
.sheet:focus-visible { outline: 3px solid var(--accent); outline-offset: 2px }
table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums }
th, td { padding: .6rem 1rem; text-align: left; vertical-align: top; border-top: 1px solid var(--line) }
thead th { border-top: 0; font-size: .85rem; font-weight: 600; color: var(--soft) }
tbody th { font-weight: 600 }
small { display: block; font-size: .85rem; font-weight: 400; color: var(--soft) }
.good::before { content: "●"; margin-right: .4em; color: var(--accent) }
strong.bad::before, #summary .bad::before { content: "▲"; margin-right: .4em }
.bad { color: var(--bad) }
.change td { padding-top: 0; border-top: 0; font-size: .9rem; color: var(--change) }
.roles td, .roles thead th + th { padding-inline: .5rem }
.roles tbody th, .roles thead th:first-child { position: sticky; left: 0; width: 14rem; min-width: 9rem; background: var(--sheet) }
.role, .leader { display: inline-block; padding: 0 .6em; border: 1px solid var(--line); border-radius: 1em; font-size: .9rem; white-space: nowrap }
.leader { background: var(--accent); border-color: var(--accent); color: var(--on-accent); font-weight: 650 }
.none { color: var(--soft) }
.text { padding: 1rem 1.25rem }
.text p { margin: 0 0 .35rem; max-width: 65ch }
pre { margin: 0 0 1.25rem; padding: .6rem .9rem; background: var(--paper); border-radius: .4rem; white-space: pre-wrap }
.text > :last-child { margin-bottom: 0 }
@media (max-width: 44rem) {
  .sheet table, .sheet tbody, .sheet tr, .sheet tbody th, .sheet td { display: block; border: 0 }
  .sheet thead { position: absolute; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%) }
  .sheet tr { padding: .8rem 1rem; border-top: 1px solid var(--line) }
  .sheet tr:first-child { border-top: 0 }
  .sheet th, .sheet td { padding: 0 }
  .sheet tbody th { position: static; padding-bottom: .35rem }
  .sheet td { display: flex; gap: 1rem; justify-content: space-between; padding: .12rem 0; text-align: right }
  .sheet td::before { content: attr(data-label); flex: none; color: var(--soft) }
  .sheet td.none, .sheet td.minor { display: none }
  .sheet tr.change { padding-top: 0; border-top: 0 }
  .sheet tr.change td::before { content: none }
}
`
