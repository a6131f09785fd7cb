import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { needLinux } from '../support/linux.ts'

const RUN = fileURLToPath(new URL('../../.ci/run', import.meta.url))

const entries = readdirSync(new URL('.', import.meta.url), { withFileTypes: true })
const files = entries
  .filter((entry) => entry.isFile() && !/\.(md|test\.ts)$/.test(entry.name))
  .map(({ name }) => name)

/** A directory has a program of its own, unless it holds the parts of a campaign beside it. */
const campaigns = [
  ...files,
  ...entries
    .filter((entry) => entry.isDirectory() && !files.includes(`${entry.name}-campaign.ts`))
    .map(({ name }) => `${name}/run.ts`),
].sort()

/** The campaigns among the steps that `.ci/run` lists. */
function started(words: readonly string[], env: NodeJS.ProcessEnv = {}): string[] {
  const { status, stdout, stderr } = spawnSync('bash', [RUN, ...words, '--list'], {
    encoding: 'utf8',
    env: { ...process.env, KAFKATS_SKIP_INTEROP: '', ...env },
  })
  expect(status, stderr).toBe(0)
  return (stdout.match(/(?<=^=== .* test\/campaigns\/)\S+/gm) ?? []).sort()
}

/** What each campaign needs, by the table of the README. */
const needs = new Map(
  Array.from(
    readFileSync(new URL('README.md', import.meta.url), 'utf8').matchAll(
      /^\| `(.+?)` .*\|(.*)\|$/gm,
    ),
    ([, name, needed = '']) => [`${name}.ts`, needed],
  ),
)

it('the README has a row for every campaign', () => {
  expect([...needs.keys()].sort()).toEqual(campaigns)
})

it('the full run starts every campaign', () => {
  needLinux()
  expect(started(['full', 'campaigns'])).toEqual(campaigns)
})

it('KAFKATS_SKIP_INTEROP leaves out the campaigns that need Kafka', () => {
  needLinux()
  expect(started(['full', 'campaigns'], { KAFKATS_SKIP_INTEROP: '1' })).toEqual(
    campaigns.filter((name) => needs.get(name)?.includes('Kafka') !== true),
  )
})

it('the gate refuses to run the campaigns, instead of passing without them', () => {
  needLinux()
  expect(spawnSync('bash', [RUN, 'campaigns', '--list']).status).toBe(2)
})
