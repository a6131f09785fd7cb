/**
 * The reports in `api/`, which show a change of the public surface in a diff: one for each entry of `exports` in package.json,
 * written by API Extractor, and one of the commands and their flags. `npm run generate` and `npm run api` write them, and
 * `test/compatibility/reports.test.ts` compares them.
 */
import type { Interfaces } from '@oclif/core'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { extractEntries } from './declarations.ts'
import { devBundle } from './dev-bundle.js'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
export const REPORTS = join(ROOT, 'api')

/** By file name. The comments of API Extractor say nothing of the surface, and are left out. */
export function libraryReports(): Map<string, string> {
  return new Map(
    extractEntries().map(({ entry, report }) => [
      `${entry.name}.api.md`,
      report.replaceAll(/^ *\/\/ (@public )?\(undocumented\)\n|^\/\/ @public\n/gm, ''),
    ]),
  )
}

/** One fact a line, so that an addition changes no line. */
export function commandReport(): string {
  const manifest = join(process.env['KAFKATS_DEV_BUNDLE'] ?? devBundle(), 'oclif.manifest.json')
  const { commands } = JSON.parse(readFileSync(manifest, 'utf8')) as Interfaces.Manifest
  const lines = Object.values(commands).flatMap(({ id, aliases, hiddenAliases, args, flags }) => {
    const facts = ['', ...[...aliases, ...hiddenAliases].map((alias) => ` alias ${alias}`)]
    const add = (head: string, ...more: (string | false)[]): void => {
      facts.push(head, ...more.flatMap((fact) => (fact === false ? [] : `${head} ${fact}`)))
    }
    const values = (options: readonly string[] = []): string[] =>
      options.map((value) => `takes ${value}`)
    for (const [index, { required, options }] of Object.values(args).entries()) {
      add(` argument ${index + 1}`, required !== true && 'is optional', ...values(options))
    }
    for (const flag of Object.values(flags)) {
      add(
        ` --${flag.name}${flag.type === 'option' ? '=' : ''}`,
        flag.required === true && 'is required',
        flag.char !== undefined && `alias -${flag.char}`,
        ...(flag.aliases ?? []).map((alias) => `alias --${alias}`),
        ...(flag.type === 'boolean'
          ? [flag.allowNo && `negated by --no-${flag.name}`]
          : [
              flag.multiple === true && 'repeats',
              flag.default !== undefined && `default ${JSON.stringify(flag.default)}`,
              ...values(flag.options),
            ]),
      )
    }
    return facts.map((fact) => `${id.replaceAll(':', ' ')}${fact}\n`)
  })
  return lines.sort().join('')
}

/** The lines of a report, each with the declaration that it is in, so that a member of one type does not stand for that of another. */
function factsOf(report: string): Set<string> {
  let declaration = ''
  return new Set(
    report.split('\n').flatMap((line) => {
      if (/^\s*($|\/\/|import |[}\])])/.test(line)) return []
      if (line.startsWith(' ')) return `${declaration}: ${line.trim()}`
      declaration = /(?:class|interface|type|const|function) (\w+)/.exec(line)?.[1] ?? ''
      return line
    }),
  )
}

/** What has happened to a report since it was checked in; undefined if it says the same. */
export function reportChange(name: string, checkedIn: string, current: string): string | undefined {
  const [before, now] = [factsOf(checkedIn), factsOf(current)]
  const list = (title: string, facts: Set<string>, others: Set<string>): string[] => {
    const only = [...facts].filter((fact) => !others.has(fact))
    return only.length === 0 ? [] : [title, ...only.map((fact) => `  ${fact}`)]
  }
  const lines = [
    ...list(
      'REMOVED or changed; if the docs of the last release show it, users must gain from that, and it needs an upgrade step:',
      before,
      now,
    ),
    ...list('ADDED, which the next release promises if its docs show it:', now, before),
  ]
  if (lines.length === 0) return undefined
  return [
    `api/${name} is out of date.`,
    ...lines,
    'If this is meant, run "npm run generate" and commit api/.',
  ].join('\n')
}

export function allReports(): Map<string, string> {
  return libraryReports().set('commands.txt', commandReport())
}

if (import.meta.main) {
  mkdirSync(REPORTS, { recursive: true })
  for (const [name, text] of allReports()) writeFileSync(join(REPORTS, name), text)
}
