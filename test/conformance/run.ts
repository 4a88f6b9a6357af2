import { existsSync } from 'node:fs'
import { relative } from 'node:path'
import { findScripts } from './find-scripts.js'
import { replayFile } from './replay-file.js'

process.exitCode = main(process.argv[2])

/** `run.js DIRECTORY`: replays all scenario files under the directory. */
function main(directory: string | undefined): number {
  if (directory === undefined) return fail('usage: npm run conformance -- DIRECTORY')
  if (!existsSync(directory)) return fail(`directory ${directory} does not exist`)
  const { scripts, others } = findScripts(directory)
  for (const path of others) console.log(`${relative(directory, path)}: not a scenario file`)
  let commands = 0
  let failed = 0
  for (const path of scripts) {
    const outcome = replayFile(path)
    commands += outcome.commands
    if (outcome.failure === undefined) continue
    failed++
    console.log(`${relative(directory, path)}: ${outcome.failure}\n`)
  }
  if (scripts.length === 0) console.log(`no scenario files found under ${directory}`)
  console.log(`${scripts.length} files with ${commands} commands`)
  console.log(`${scripts.length - failed} passed, ${failed} failed`)
  return scripts.length === 0 || failed > 0 ? 1 : 0
}

function fail(message: string): number {
  console.error(message)
  return 1
}
