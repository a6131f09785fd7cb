import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import ts from 'typescript'
import { describe, expect, it } from 'vitest'

/**
 * The rules of the source tree as data: who may import whom, and what no file may hold. A rule that is broken is reported
 * with file and line. docs/ARCHITECTURE.md has a picture of the layers.
 */

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const SRC = join(ROOT, 'src')
const MIN_EXAMPLES = 2

const ENGINE = ['base', 'records', 'storage']
/** What both the toolkit and the broker stand on. */
const SHARED = [...ENGINE, 'kafka/protocol', 'kafka/schema-types', 'kafka/internal-topics']
const TOOLKIT = ['sources', 'read', 'formats', 'operations', 'render']

/** Each entry of src or of src/kafka is a layer, and may import the layers that are listed for it. */
const LAYERS: Readonly<Record<string, readonly string[]>> = {
  base: [],
  records: ['base'],
  storage: ['base', 'records'],
  'kafka/assignors': ['base'],
  'kafka/protocol': ['base', 'records'],
  'kafka/schema-types': ['base'],
  'kafka/internal-topics': [...ENGINE, 'kafka/protocol', 'kafka/schema-types'],
  'kafka/client': SHARED,
  // The toolkit.
  sources: SHARED,
  read: [...SHARED, 'sources'],
  formats: [...SHARED, 'kafka/client', 'sources', 'read'],
  operations: [...SHARED, 'kafka/assignors', 'kafka/client', 'sources', 'read', 'formats'],
  'open-log': [...SHARED, 'sources', 'read', 'operations'],
  render: [...SHARED, 'kafka/assignors', 'sources', 'read', 'formats', 'operations'],
  // The broker.
  server: [...SHARED, 'kafka/assignors', 'kafka/client'],
  mirror: [...SHARED, 'kafka/client', 'server'],
  // The command line.
  cli: ['base', ...TOOLKIT, 'server'],
  commands: [...SHARED, ...TOOLKIT, 'server', 'mirror', 'cli'],
  'index.ts': [...ENGINE, 'kafka/assignors', 'open-log'],
}

/**
 * The order inside a layer. Each part imports only those before it, and whatever is not listed comes first. The parts of an
 * inner list may import each other. An entry of a part that is listed by its path has its own place.
 */
const ORDERS: Readonly<Record<string, readonly (string | readonly string[])[]>> = {
  base: [
    ...['platform', 'collections', 'concurrency'],
    ...['error-codes.ts', 'errors.ts', 'lock-errors.ts', 'bytes', 'machine-failure.ts', 'text'],
    'aws-settings.ts',
  ],
  sources: [
    ...['objects', 'tiered'],
    ...['scan', 'dry-run'],
    ['locate', 'losses'],
    ...['outcomes', 'parallel', 'start-checks', 'mount'],
  ],
  formats: ['decode', 'export', 'input', 'encode'],
  operations: [
    ...['verify', 'dump', 'dump-index', 'diff'],
    ...['repair', 'reindex', 'recover', 'truncate', 'retain', 'compact', 'erase'],
    ...['summary', 'stats', 'transactions', 'append', 'stream', 'groups', 'copy', 'export'],
    ...['report', 'bench', 'assign', 'library', 'cluster', 'verify/cluster', 'restore'],
    ...['append/run.ts', 'import', 'read', 'index.ts'],
  ],
  server: ['controller', 'cluster-broker', 'test-cluster', 'index.ts'],
}

/** Layers that other layers take only through a door, and which file that is. */
const DOORS: Readonly<Record<string, string>> = { storage: 'storage/index.ts' }

/** The imports that point sideways or up, by the importing file. */
const EXCEPTIONS: Readonly<Record<string, string>> = {
  // The places of remote segments are themselves the records of a topic.
  'sources/mount/tiered-partitions.ts': 'read/partition/listing-reader.ts',
  // The broker does not repeat the rules for what is lost.
  'server/start/prior-losses.ts': 'sources/losses/log-dir-losses.ts',
}

/** A handler returns steps and declares its cost. It neither runs them nor chooses a lane. */
const SCHEDULER_FILES = [
  'base/concurrency/scheduler.ts',
  'base/concurrency/run-steps.ts',
  'server/scheduling/lanes.ts',
]

/** Packages that belong to the terminal: only src/cli and src/commands use them. */
const TERMINAL_PACKAGES = /@oclif\/|^ora$/
const TERMINAL_LAYERS = ['cli', 'commands']

/** A renderer that read the terminal would not be a pure function. */
const TERMINAL_STATE = /\bprocess\.(stdout|stderr|stdin|env|argv)\b/

const FORBIDDEN: readonly (readonly [what: string, pattern: RegExp])[] = [
  ['a leftover mark', /\b(TODO|FIXME|XXX)\b/],
  ['a cast to any', /\bas any\b/],
  // What releases do differently is in the tables of storage/config/kafka-version.ts and kafka/internal-topics/metadata/releases.ts.
  [
    'a branch on a release of Kafka',
    /([=!]==|\bcase|startsWith\(|includes\(|isSince\() *['"`][0-4]\.\d/,
  ],
  // What follows the name of a command there is a path, or a word of the user.
  [
    'a command line with a word that is not quoted',
    /"kafkats [a-z]+ [^"`]*\$\{(?!shellQuoted\(|[^}]*\.map\(shellQuoted\))/,
  ],
  // Only a command that is made with base/text/advice.ts gets its directory.
  [
    'a hint whose command lacks a directory',
    /hint: ['`].*"kafkats (recover|reindex|verify)( --[^"]*)?"(?! on the directory)/,
  ],
  ['a switched-off check', /@ts-(ignore|expect-error|nocheck)|(es|ox)lint-disable/],
]

interface Import {
  /** `src/...:line` of the importing line. */
  readonly place: string
  /** Importing file, below src, with `/`. */
  readonly from: string
  /** As written. */
  readonly specifier: string
  /** Imported file below src, or undefined for a package. */
  readonly to: string | undefined
}

const slashed = (path: string): string => path.split(sep).join('/')

function layerOf(file: string): string {
  return file
    .split('/')
    .slice(0, file.startsWith('kafka/') ? 2 : 1)
    .join('/')
}

/** Relative to the directory, with `/`. */
function sourceFiles(dir = SRC): string[] {
  const entries = readdirSync(dir, { recursive: true, withFileTypes: true })
  return entries
    .filter((entry) => entry.isFile() && entry.name.endsWith('.ts'))
    .map((entry) => slashed(relative(dir, join(entry.parentPath, entry.name))))
    .sort()
}

/** Every static, dynamic and type-only import and re-export of a file, as TypeScript's own scanner finds them. */
function importsOf(file: string, text: string): Import[] {
  return ts.preProcessFile(text, true, true).importedFiles.map(({ fileName, pos }) => {
    const line = text.slice(0, pos).split('\n').length
    const isRelative = fileName.startsWith('.') && !fileName.includes('/node_modules/')
    return {
      place: `src/${file}:${line}`,
      from: file,
      specifier: fileName,
      to: isRelative ? slashed(relative(SRC, resolve(SRC, dirname(file), fileName))) : undefined,
    }
  })
}

/** What an import breaks, or undefined. */
function problemOf({ from, to, specifier }: Import): string | undefined {
  const layer = layerOf(from)
  if (to === undefined) {
    if (TERMINAL_PACKAGES.test(specifier) && !TERMINAL_LAYERS.includes(layer)) {
      return `${layer} knows nothing of terminals, but imports ${specifier}`
    }
    return undefined
  }
  if (to.startsWith('..')) return `imports ${specifier}, which is outside src`
  if (!to.endsWith('.ts')) return `imports ${specifier}: relative imports end in .ts`
  const target = layerOf(to)
  if (target === layer) {
    return rankOf(to) > rankOf(from) ? `${partOf(from)} may not import ${partOf(to)}` : undefined
  }
  if (EXCEPTIONS[from] === to) return undefined
  if (LAYERS[layer]?.includes(target) !== true) return `${layer} may not import ${target}`
  const door = DOORS[target]
  if (door !== undefined && to !== door) return `${layer} takes ${target} through src/${door} only`
  return undefined
}

const partOf = (file: string): string => file.split('/').slice(0, 2).join('/')

/** The place of a file in the order of its layer, or -1 if it comes before all listed parts. */
function rankOf(file: string): number {
  const [layer = '', ...path] = file.split('/')
  const rankOfPart = (part = ''): number =>
    ORDERS[layer]?.findIndex((parts) => [parts].flat().includes(part)) ?? -1
  return Math.max(rankOfPart(path[0]), rankOfPart(path.slice(0, 2).join('/')))
}

/** Import cycles, each as a path from a file back to itself. */
function cyclesOf(graph: ReadonlyMap<string, readonly string[]>): string[] {
  const cycles: string[] = []
  const done = new Set<string>()
  const path: string[] = []
  const visit = (file: string): void => {
    const start = path.indexOf(file)
    if (start >= 0) {
      cycles.push([...path.slice(start), file].join(' -> '))
      return
    }
    if (done.has(file)) return
    path.push(file)
    for (const next of graph.get(file) ?? []) visit(next)
    path.pop()
    done.add(file)
  }
  for (const file of graph.keys()) visit(file)
  return cycles
}

const files = sourceFiles()
const texts = new Map(files.map((file) => [file, readFileSync(join(SRC, file), 'utf8')]))
const imports = [...texts].flatMap(([file, text]) => importsOf(file, text))

describe('imports', () => {
  it('are found at all', () => {
    expect(imports.filter((found) => found.to === 'base/errors.ts').length).toBeGreaterThan(3)
  })

  it('keep to the layers', () => {
    const broken = imports.flatMap((found) => {
      const problem = problemOf(found)
      return problem === undefined ? [] : [`${found.place}: ${problem}`]
    })
    expect(broken).toEqual([])
  })

  it('are in a layer that has a rule', () => {
    expect(files.filter((file) => !(layerOf(file) in LAYERS))).toEqual([])
  })

  it('keep the scheduler out of the handlers', () => {
    const found = imports.filter(
      ({ from, to = '' }) => from.startsWith('server/handlers/') && SCHEDULER_FILES.includes(to),
    )
    expect(found.map(({ place }) => place)).toEqual([])
  })

  it('keep the client out of a broker that runs alone', () => {
    const found = imports.filter(
      ({ from, to = '' }) => layerOf(from) === 'server' && layerOf(to) === 'kafka/client',
    )
    expect([...new Set(found.map(({ from }) => partOf(from)))]).toEqual([
      'server/cluster-broker',
      'server/test-cluster',
    ])
  })

  it('keep the toolkit out of the engine until a program calls openLog', () => {
    const { outputText } = ts.transpileModule(texts.get('index.ts') ?? '', {
      compilerOptions: { module: ts.ModuleKind.ESNext, verbatimModuleSyntax: true },
    })
    expect(outputText.match(/\w+.'\.\/open-log/g)).toEqual(["import('./open-log"])
  })

  it('form no cycle', () => {
    const graph = new Map(
      files.map((file) => [
        file,
        imports.filter((found) => found.from === file).flatMap(({ to }) => (to ? [to] : [])),
      ]),
    )
    expect(cyclesOf(graph)).toEqual([])
  })
})

describe('the rules themselves', () => {
  const check = (file: string, text: string): (string | undefined)[] =>
    importsOf(file, text).map(problemOf)

  it('refuse imports that point up or bypass a door, and terminals in the engine', () => {
    expect(check('base/a.ts', "import { x } from '../storage/log.ts'")).toEqual([
      'base may not import storage',
    ])
    expect(check('records/a.ts', "export type { X } from '../commands/a.ts'")).toEqual([
      'records may not import commands',
    ])
    expect(check('cli/a.ts', "const x = await import('../records/a.ts')")).toEqual([
      'cli may not import records',
    ])
    expect(check('server/a.ts', "import { Log } from '../storage/log.ts'")).toEqual([
      'server takes storage through src/storage/index.ts only',
    ])
    expect(check('sources/scan/a.ts', "import { x } from '../mount/b.ts'")).toEqual([
      'sources/scan may not import sources/mount',
    ])
    expect(check('operations/a.ts', "import ora from 'ora'")).toEqual([
      'operations knows nothing of terminals, but imports ora',
    ])
    expect(check('storage/a.ts', "import { x } from './b'")).toEqual([
      'imports ./b: relative imports end in .ts',
    ])
  })

  it('allow imports that point down, siblings and doors', () => {
    const text = "import { Log } from '../storage/index.ts'\nimport { x } from './b.ts'"
    expect(check('server/a.ts', text)).toEqual([undefined, undefined])
    expect(check('commands/bench/a.ts', "import { X } from '../../storage/index.ts'")).toEqual([
      undefined,
    ])
  })

  it('name the line', () => {
    const [found] = importsOf('base/a.ts', "// one\n// two\nimport { x } from '../storage/log.ts'")
    expect(found?.place).toBe('src/base/a.ts:3')
  })

  it('see a cycle', () => {
    const graph = new Map([
      ['a', ['b']],
      ['b', ['c']],
      ['c', ['b']],
    ])
    expect(cyclesOf(graph)).toEqual(['b -> c -> b'])
  })
})

it('test has the directories of src, and those of the tests that span them', () => {
  const topsOf = (paths: string[]) =>
    new Set(paths.filter((path) => path.includes('/')).map(layerOf))
  const others = [
    'benchmarks',
    'campaigns',
    'compatibility',
    'docs',
    'interop',
    'jest',
    'scripts',
    'support',
    'versions',
  ]
  expect(topsOf(sourceFiles(join(ROOT, 'test')))).toEqual(new Set([...topsOf(files), ...others]))
})

it.each(['docs/ARCHITECTURE.md', 'CONTRIBUTING.md'])('%s names only paths that exist', (page) => {
  const text = readFileSync(join(ROOT, page), 'utf8')
  const paths = text.match(/(?<=`)(?!kafkats\/)[a-z-]+(\/[a-z\d.-]+)+(?=`)/g) ?? []
  expect(paths.length).toBeGreaterThan(10)
  expect(paths.filter((path) => ![ROOT, SRC].some((dir) => existsSync(join(dir, path))))).toEqual(
    [],
  )
})

it('no helper of tests has hooks of its own', () => {
  // They would belong to the first test file of a worker: test/support/cleanup.ts has what ends with a test or a file.
  const dir = join(ROOT, 'test/support')
  const found = sourceFiles(dir)
    .filter((file) => file !== 'setup.ts')
    .filter((file) => /^(before|after)(All|Each)\(/m.test(readFileSync(join(dir, file), 'utf8')))
  expect(found).toEqual([])
})

describe('every file of src', () => {
  it('has no leftover mark and no switched-off check', () => {
    const found = [...texts].flatMap(([file, text]) =>
      text.split('\n').flatMap((line, i) => {
        const hit = FORBIDDEN.find(([, pattern]) => pattern.test(line))
        return hit === undefined ? [] : [`src/${file}:${i + 1}: ${hit[0]}`]
      }),
    )
    expect(found).toEqual([])
  })

  it('leaves it to scheduling/lanes.ts to create the lanes of a broker', () => {
    const found = [...texts].filter(
      ([file, text]) => layerOf(file) === 'server' && /\.lane\(|\bnew Lane\(/.test(text),
    )
    expect(found.map(([file]) => file)).toEqual(['server/scheduling/lanes.ts'])
  })

  it.each([
    [
      'asks the system for cores and memory',
      /\b(availableParallelism|cpus|freemem|totalmem|availableMemory|constrainedMemory)\(|hardwareConcurrency|\/cgroup/,
      ['base/platform/machine-limits.ts'],
    ],
    [
      'decides by the cores and the memory',
      /\b(usableCores|freeMemoryBytes)\b/,
      ['base/platform/machine-limits.ts', 'base/platform/thread-budget.ts'],
    ],
    [
      "describes the host's cores",
      /\bhostCores\b/,
      ['base/platform/machine-limits.ts', 'operations/bench/result.ts'],
    ],
  ])('leaves it to one owner that %s', (_, pattern, owners) => {
    expect(files.filter((file) => pattern.test(texts.get(file) ?? '')).sort()).toEqual(owners)
  })

  it('offers to `using` only what cannot fail to close', () => {
    const offering = /Symbol\.dispose|DisposableStack/
    expect(files.filter((file) => offering.test(texts.get(file) ?? '')).sort()).toEqual([
      'kafka/client/kerberos/gssapi-process.ts',
      'operations/verify/log.ts',
      'server/interceptors/interceptors.ts',
      'server/share/fetched-batches.ts',
      'server/transactions/completion.ts',
      'sources/objects/inflater.ts',
      'storage/log/checked-batches.ts',
      'storage/segments/batch-scanner.ts',
      'storage/segments/log-walk.ts',
    ])
  })

  it('starts the workers of commands within their budget', () => {
    const starting = files.filter((file) => /\bnew (\w+\.)?Worker\(/.test(texts.get(file) ?? ''))
    // The broker has a fixed number of threads, and a bucket cannot be read without its one.
    expect(starting.filter((file) => !/^(server|storage)\//.test(file)).sort()).toEqual([
      'base/platform/optional-workers.ts',
      'sources/objects/s3-store.ts',
    ])
  })

  it('prints through the functions that escape control characters', () => {
    // The first only filters what others print. The stream reader is a program of its own, which prints a port for its parent.
    const allowed = ['cli/secrets.ts', 'operations/bench/stream-reader.ts']
    // An example in a comment may print.
    const printing = /^(?! *\* ).*(\bprocess\.std(out|err)\.write\b|\bconsole\.(log|error|warn)\()/m
    const found = files.filter((file) => printing.test(readFileSync(join(SRC, file), 'utf8')))
    expect(found).toEqual(allowed)
  })

  it('has a kebab-case name', () => {
    const odd = files.filter((file) =>
      file.split('/').some((part) => !/^[a-z0-9]+(-[a-z0-9]+)*(\.ts)?$/.test(part)),
    )
    expect(odd).toEqual([])
  })

  it('uses no terminal in render', () => {
    const found = [...texts].filter(([file]) => layerOf(file) === 'render')
    expect(found.filter(([, text]) => TERMINAL_STATE.test(text)).map(([file]) => file)).toEqual([])
  })

  it('exports by name, unless it is a command', () => {
    const found = [...texts]
      .filter(([file]) => layerOf(file) !== 'commands')
      .filter(([, text]) => /^export default\b/m.test(text))
      .map(([file]) => `src/${file}`)
    expect(found).toEqual([])
  })
})

interface CommandModule {
  readonly default?: {
    readonly summary?: string
    readonly description?: string
    readonly examples?: readonly unknown[]
  }
}

it('every command has a summary, a description and examples', async () => {
  const problems: string[] = []
  for (const file of files.filter((name) => layerOf(name) === 'commands')) {
    const module = (await import(pathToFileURL(join(SRC, file)).href)) as CommandModule
    const command = module.default
    if (command === undefined) {
      problems.push(`src/${file}: no command as its default export`)
      continue
    }
    if (!/\S/.test(command.summary ?? '')) problems.push(`src/${file}: no summary`)
    if (!/\S/.test(command.description ?? '')) problems.push(`src/${file}: no description`)
    const examples = command.examples?.length ?? 0
    if (examples < MIN_EXAMPLES) problems.push(`src/${file}: ${examples} examples`)
  }
  expect(problems).toEqual([])
})
