import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import t from 'tap'
import { repository, repositoryFiles } from '../support/repository.js'

const read = (file: string) => readFileSync(join(repository, file), 'utf8')
const prose = (file: string) => read(file).replace(/^( *)```.*?^\1```$/gms, '')
const files = repositoryFiles()

/** Every relative link and image in a Markdown file, with its target resolved against the repository's root. */
const links = files
  .filter(file => file.endsWith('.md'))
  .flatMap(file =>
    [...prose(file).matchAll(/\]\((?!https?:)([^)#]*)(?:#([^)]+))?\)/g)].map(([, path, anchor]) => ({
      file,
      target: path ? posix.join(file, '..', path) : file,
      anchor
    }))
  )

/** Returns the anchors that GitHub generates for the headings of a page. */
function anchors(file: string): string[] {
  return [...prose(file).matchAll(/^#+ (.*)/gm)].map(([, heading]) =>
    heading!
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-')
  )
}

/** Applies the plain paths in `files` of package.json. Its few glob patterns match no documentation. */
function isPackaged(path: string): boolean {
  const entries = (JSON.parse(read('package.json')) as { files: string[] }).files
  const last = entries.findLast(entry => `${path}/`.startsWith(`${entry.replace('!', '')}/`))
  return last !== undefined && !last.startsWith('!')
}

t.test('every link leads to an existing file and heading', async t => {
  t.ok(links.length > 100)
  for (const { file, target, anchor } of links) {
    if (!existsSync(join(repository, target))) t.fail(`${file} links to ${target}`)
    else if (anchor !== undefined && !anchors(target).includes(anchor))
      t.fail(`${file} links to ${target}#${anchor}`)
  }
})

t.test('no link in the package leads to a file that the package lacks', async t => {
  t.strictSame(['docs/README.md', 'docs/internals/flows.md', 'src'].map(isPackaged), [true, false, false])
  for (const { file, target } of links)
    if (isPackaged(file) && !isPackaged(target)) t.fail(`${file} links to ${target}`)
})

t.test('every page that a message or comment cites exists', async t => {
  for (const file of files.filter(file =>
    /^(src|plugins|scripts|deploy)\/|^axonserver\.properties$/.test(file)
  ))
    for (const [page] of read(file).matchAll(/\bdocs\/[\w/-]+\.md\b/g))
      if (!files.includes(page)) t.fail(`${file} cites ${page}`)
})

t.test('the index lists every page, and some page shows every image', async t => {
  for (const path of files.filter(file => /^docs\/(tutorials|how-to|concepts|reference)\//.test(file)))
    if (!links.some(({ file, target }) => file === 'docs/README.md' && target === path)) t.fail(path)
  for (const path of files.filter(file => file.startsWith('docs/images/')))
    if (!links.some(({ target }) => target === path)) t.fail(path)
})
