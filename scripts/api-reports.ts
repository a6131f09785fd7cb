/**
 * The reports in `api/` of what a release promises: one for each entry of `exports` in package.json, written by API Extractor,
 * and one of the commands and their flags. `npm run generate` and `npm run api` write them, and
 * `test/compatibility/reports.test.ts` compares them.
 */
import { CompilerState, Extractor, ExtractorConfig } from '@microsoft/api-extractor'
import type { Interfaces } from '@oclif/core'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { emitDeclarations } from './declarations.ts'
import { devBundle } from './dev-bundle.js'
import { LIBRARY_ENTRIES, type LibraryEntry } from './library-entries.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
export const REPORTS = join(ROOT, 'api')

function extractorConfig(work: string, { name, types }: LibraryEntry): ExtractorConfig {
  const compilerOptions = {
    module: 'nodenext',
    target: 'es2023',
    lib: ['es2023'],
    types: ['node'],
    strict: true,
    skipLibCheck: true,
  }
  return ExtractorConfig.prepare({
    configObjectFullPath: undefined,
    packageJsonFullPath: join(work, 'package.json'),
    configObject: {
      projectFolder: work,
      mainEntryPointFilePath: join(work, types),
      compiler: { skipLibCheck: true, overrideTsconfig: { compilerOptions, files: [types] } },
      newlineKind: 'lf',
      // A program reaches these types through the exported ones, so their members are promised too.
      apiReport: {
        enabled: true,
        reportFileName: name,
        reportFolder: work,
        reportTempFolder: join(work, 'temp'),
        includeForgottenExports: true,
      },
    },
  })
}

/**
 * Leaves out the classes that are not exported, and all that only they lead to: they would bring most of the broker into the
 * report. The base of an exported class stays.
 */
function withoutInternals(report: string): string {
  const blocks = report
    .replaceAll(/^ *\/\/ (@public )?\(undocumented\)\n|^\/\/ @public\n/gm, '')
    .split(/\n\n(?=\S)/)
  const nameOf = (block: string): string | undefined =>
    /^(?:abstract )?(?:class|interface|type|const|function) (\w+)/m.exec(block)?.[1]
  const hidden = new Map(blocks.map((block) => [nameOf(block), block]))
  const kept = new Set(blocks.filter((block) => nameOf(block) === undefined))
  for (const block of kept) {
    for (const [, isBase, name] of block.matchAll(/(class \w+ extends )?\b(\w+)/g)) {
      const used = hidden.get(name)
      if (used !== undefined && (isBase !== undefined || !/^(abstract )?class /m.test(used)))
        kept.add(used)
    }
  }
  return blocks.filter((block) => kept.has(block)).join('\n\n')
}

/** By file name. */
export function libraryReports(): Map<string, string> {
  const work = realpathSync(mkdtempSync(join(tmpdir(), 'kafkats-api-')))
  try {
    cpSync(join(ROOT, 'package.json'), join(work, 'package.json'))
    symlinkSync(join(ROOT, 'node_modules'), join(work, 'node_modules'), 'junction')
    emitDeclarations(work)
    const additionalEntryPoints = LIBRARY_ENTRIES.map(({ types }) => join(work, types))
    let compilerState: CompilerState | undefined
    return new Map(
      LIBRARY_ENTRIES.map((entry) => {
        const config = extractorConfig(work, entry)
        compilerState ??= CompilerState.create(config, { additionalEntryPoints })
        Extractor.invoke(config, {
          compilerState,
          localBuild: true,
          messageCallback: (message) => (message.handled = true),
        })
        const file = `${entry.name}.api.md`
        return [file, withoutInternals(readFileSync(join(work, file), 'utf8'))]
      }),
    )
  } finally {
    rmSync(work, { recursive: true })
  }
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
    ...list('REMOVED or changed, which can break programs; keep a deprecated alias:', before, now),
    ...list('ADDED, which the next release will promise:', now, before),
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

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  mkdirSync(REPORTS, { recursive: true })
  for (const [name, text] of allReports()) writeFileSync(join(REPORTS, name), text)
}
