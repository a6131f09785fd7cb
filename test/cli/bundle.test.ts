import { build, type Metafile } from 'esbuild'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { compileFunction } from 'node:vm'
import { beforeAll, describe, expect, test } from 'vitest'
import { bundle, bundledCommand, loadingOnFirstUse } from '../../scripts/bundle.ts'
import { SBOM, writeSbom } from '../../scripts/bundle-sbom.ts'
import DumpIndex from '../../src/commands/dump-index.ts'
import Segments from '../../src/commands/segments.ts'
import { runCommand } from '../support/run-command.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const PARTITION = join(ROOT, 'fixtures/broker-4.1.0/orders-none-0')
const INDEX = join(PARTITION, '00000000000000000000.index')
const COMMANDS = ['completion/zsh', 'dump-index', 'help', 'read', 'segments', 'stats', 'verify']
/** Packages that may only be loaded by what needs them. */
const ON_FIRST_USE =
  /node_modules\/(ora|@node-rs|snappy|lz4-napi|semver|minimatch|ejs|tinyglobby|lilconfig|cli-spinners|@inquirer)\//

/** Prints to stderr, when the process ends, what was loaded: CommonJS and native modules by path, Node's own by name. */
const WATCHER = `
import Module from 'node:module'
process.on('exit', () => {
  const own = process.moduleLoadList.flatMap((entry) => /^NativeModule ([a-z_]+)$/.exec(entry)?.[1] ?? [])
  if (!process.getBuiltinModule('node:worker_threads').isMainThread) return
  console.error(JSON.stringify([...Object.keys(Module._cache), ...own]))
})`

/** An installed kafkats with its bundle, and a manifest of just what is asked for here. */
let dir: string
let metafile: Metafile

beforeAll(async () => {
  dir = temporaryDir()
  cpSync(join(ROOT, 'bin'), join(dir, 'bin'), { recursive: true })
  cpSync(join(ROOT, 'package.json'), join(dir, 'package.json'))
  for (const name of ['node_modules', 'packages']) symlinkSync(join(ROOT, name), join(dir, name))
  writeFileSync(join(dir, 'watcher.mjs'), WATCHER)
  metafile = await bundle(dir)
  const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
    version: string
  }
  const commands = COMMANDS.map((path) => {
    const id = path.replace('/', ':')
    const relativePath = ['dist', 'bundle', bundledCommand(path)]
    return [
      id,
      { id, aliases: [], args: { path: { name: 'path' } }, flags: {}, isESM: false, relativePath },
    ]
  })
  writeFileSync(
    join(dir, 'oclif.manifest.json'),
    JSON.stringify({ version, commands: Object.fromEntries(commands) as object }),
  )
})

function run(argv: readonly string[], at = dir) {
  const { stdout, stderr, status } = spawnSync(
    process.execPath,
    ['--import', pathToFileURL(join(dir, 'watcher.mjs')).href, join(at, 'bin/run.js'), ...argv],
    {
      encoding: 'utf8',
      env: { ...process.env, NO_COLOR: '1', OCLIF_COLUMNS: '10000', XDG_CACHE_HOME: dir },
    },
  )
  const lines = stderr.trimEnd().split('\n')
  const loaded = JSON.parse(lines.pop() ?? '') as string[]
  return { stdout, stderr: lines.join('\n'), status, loaded }
}

/** The sources of each file that is loaded before the module of a command, or that of a thread, runs. */
function filesOf(entry: string): string[][] {
  const byPath = new Map(
    Object.entries(metafile.outputs).map(([path, output]) => [resolve(ROOT, path), output]),
  )
  const waiting = [join(dir, 'dist/bundle', entry.replace(/\.cjs$/, '.js'))]
  const seen = new Set<string>()
  for (let name = waiting.pop(); name !== undefined; name = waiting.pop()) {
    if (seen.has(name)) continue
    seen.add(name)
    for (const { path, kind, external } of byPath.get(name)?.imports ?? []) {
      if (kind === 'import-statement' && external !== true) waiting.push(resolve(ROOT, path))
    }
  }
  return [...seen].map((name) => Object.keys(byPath.get(name)?.inputs ?? {}))
}

const inputsOf = (entry: string): string[] => filesOf(entry).flat()

describe('what is loaded', () => {
  test('for --version: nothing but bin/run.js and package.json', () => {
    const bare = temporaryDir()
    mkdirSync(join(bare, 'bin'))
    for (const file of ['bin/run.js', 'package.json']) cpSync(join(ROOT, file), join(bare, file))
    const { stdout, stderr, status } = run(['--version'], bare)
    expect(stdout).toMatch(/^kafkats\/\d+\.\d+\.\d+ /)
    expect({ stderr, status }).toEqual({ stderr: '', status: 0 })
    expect(run(['topics'], bare)).toMatchObject({
      stderr: 'Error: kafkats is not built here\nHint: run "npm run build", or start bin/dev.js',
      status: 1,
    })
  })

  test('for dump-index: no module outside the bundle but the checksum of the stored code', () => {
    const { stdout, stderr, status, loaded } = run(['dump-index', INDEX])
    expect(stdout).toContain('offset index')
    expect({ stderr, status }).toEqual({ stderr: '', status: 0 })
    expect(loaded).toContain('fs')
    expect(
      loaded.filter((path) => /\//.test(path) && !/\/start\.cjs$|\/crc32c\//.test(path)),
    ).toEqual([])
    for (const name of ['child_process', 'crypto', 'zlib']) expect(loaded).not.toContain(name)
    // Node itself loads worker_threads for an import of node:util.
    const imported = inputsOf(bundledCommand('dump-index')).flatMap(
      (input) => metafile.inputs[input]?.imports.map(({ path }) => path) ?? [],
    )
    expect(imported).toContain('node:fs')
    expect(imported).not.toContain('node:worker_threads')
  })

  test('for read: the native checksum, and no other module that takes long to load', () => {
    const { loaded, status } = run(['read', PARTITION, '-n', '1'])
    expect(status).toBe(0)
    expect(loaded.join('\n')).toMatch(/\/crc32c\/prebuilt\/.*\.node/)
    expect(loaded.join('\n')).not.toContain('/linux/prebuilt/')
    for (const name of ['crypto', 'zlib']) expect(loaded).not.toContain(name)
  })

  test('for read: a few files, because each costs about a millisecond', () => {
    expect(filesOf(bundledCommand('read')).length).toBeLessThan(10)
  })

  test('for a client.properties: the packages of a login only when it is used', () => {
    const [path = ''] =
      Object.entries(metafile.outputs).find(
        ([, { entryPoint }]) => entryPoint === 'src/kafka/client/client-properties.ts',
      ) ?? []
    const inputs = [path.split('/').at(-1) ?? '', bundledCommand('mirror')].flatMap(inputsOf)
    expect(inputs).toContain('src/kafka/client/key-stores.ts')
    expect(
      inputs.filter((each) => /\/(@aws-sdk|@smithy|jks-js|node-forge|iam)\//.test(each)),
    ).toEqual([])
  })

  test('the files of dump-index hold no package that only others need', () => {
    const inputs = inputsOf(bundledCommand('dump-index'))
    expect(inputs).toContain('src/render/dump/index-text.ts')
    expect(inputs.filter((path) => ON_FIRST_USE.test(path))).toEqual([])
  })
})

describe('only what is installed with kafkats is imported', () => {
  const { dependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
    dependencies: Record<string, string>
  }

  function undeclared(imports: readonly { path: string; external?: boolean }[]): string[] {
    return imports
      .filter(
        ({ external, path }) => external === true && !path.startsWith('.') && !isBuiltin(path),
      )
      .map(({ path }) => /^(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? path)
      .filter((name) => !(name in dependencies))
  }

  test('by the bundle', () => {
    const imports = Object.values(metafile.outputs).flatMap((output) => output.imports)
    expect(undeclared(imports.filter(({ kind }) => kind !== 'require-resolve'))).toEqual([])
  })
})

describe('the library', () => {
  function runProgram(file: string, text?: string) {
    if (text !== undefined) writeFileSync(file, text)
    return spawnSync(process.execPath, [file], { cwd: temporaryDir(), encoding: 'utf8' })
  }

  test.each([
    ['index', 25],
    ['operations/index', 40],
    ['server/index', 50],
  ])('%s loads under %d files, and nothing of the command line', (entry, limit) => {
    const files = filesOf(`../${entry}.js`)
    expect(files.length).toBeLessThan(limit)
    expect(files.flat()).toContain('src/base/errors.ts')
    const foreign = /^src\/(cli|commands|render)\/|node_modules\/(?!crc-32)/
    // The toolkit and the broker decode files of settings. The engine reads none.
    const isForSettings = (path: string): boolean => entry !== 'index' && path.includes('@exodus/')
    expect(files.flat().filter((path) => foreign.test(path) && !isForSettings(path))).toEqual([])
  })

  test('has each class once, and the names of the sources', () => {
    const program = `
      import assert from 'node:assert/strict'
      import * as engine from 'kafkats'
      import * as operations from 'kafkats/operations'
      import * as server from 'kafkats/server'
      for (const [name, value] of Object.entries({ ...engine, ...operations, ...server }))
        if (typeof value === 'function') assert.equal(value.name, name)
      await assert.rejects(operations.verify('absent'), engine.NotAPartitionError)
      await assert.rejects(server.startBroker({ brokers: 3 }), engine.InvalidArgumentError)
      const log = engine.Log.open('events-0')
      log.close()
      assert.throws(() => log.flush(), { name: 'LogClosedError', stack: /at Log\\.flush / })`
    expect(runProgram(join(dir, 'names.mjs'), program)).toMatchObject({ stderr: '', status: 0 })
  })

  test.each([
    ['cjs', 'app.cjs'],
    ['esm', 'app.mjs'],
  ] as const)("works in a program's %s bundle, and warns once", async (format, name) => {
    const outfile = join(temporaryDir(), name)
    const contents = `
      import { openLog } from './dist/index.js'
      openLog('events-0').then(async (log) => {
        await log.append({ value: 'paid' })
        for await (const { value } of log.read()) console.log(String(value))
        await log.close()
      })`
    const stdin = { contents, resolveDir: dir }
    await build({ stdin, outfile, format, bundle: true, platform: 'node', logLevel: 'error' })
    const { stdout, stderr, status } = runProgram(outfile)
    expect({ stdout, status }).toEqual({ stdout: 'paid\n', status: 0 })
    expect(stderr.match(/KAFKATS_BUNDLED.*mark kafkats as external/g)).toHaveLength(1)
  })
})

describe('a worker thread', () => {
  test('loads its own modules, not all of the engine', () => {
    for (const [thread, own] of [
      ['worker-verify.js', 'src/operations/verify/worker.ts'],
      ['worker-stats.js', 'src/operations/stats/worker.ts'],
      ['worker-piece.js', 'src/cli/piece-worker.ts'],
    ] as const) {
      const inputs = inputsOf(thread)
      expect(inputs).toContain(own)
      expect(inputs).toContain('src/storage/segments/batch-scanner.ts')
      expect(inputs).not.toContain('src/storage/log/log.ts')
      expect(inputs.filter((path) => path.includes('node_modules/@oclif/'))).toEqual([])
    }
  })

  test('does its part: the results are those of one thread', () => {
    for (const command of ['verify', 'stats']) {
      const [one, two] = ['1', '2'].map((threads) => {
        const { stdout, stderr, status } = run([command, PARTITION, '--threads', threads])
        return { stdout: stdout.replace(/\b[\d.]+ (ms|s)\b.*/g, ''), stderr, status }
      })
      expect(two).toEqual(one)
      expect(two).toMatchObject({ stderr: '', status: 0 })
    }
  })
})

describe('the bundle', () => {
  test('prints what the sources print', async () => {
    for (const [command, name, path] of [
      [DumpIndex, 'dump-index', INDEX],
      [Segments, 'segments', PARTITION],
      [DumpIndex, 'dump-index', '/nowhere'],
    ] as const) {
      const { stdout, stderr, status } = run([name, path])
      const fromSources = await runCommand(command, [path])
      expect({ stdout, stderr, exitStatus: status }).toEqual({
        stdout: fromSources.stdout,
        stderr: fromSources.stderr.trimEnd(),
        exitStatus: fromSources.exitStatus,
      })
    }
  })

  test('has what a shell needs: help, completions, and the nearest name for an unknown command', () => {
    expect(run(['help', 'dump-index']).stdout).toContain('$ kafkats dump-index [PATH] [FLAGS]')
    expect(run(['--help']).stdout).toContain('\nREPAIR\n')
    expect(run(['completion', 'zsh']).stdout).toContain('#compdef kafkats\n')
    const { stderr, status } = run(['veryfi'])
    expect(stderr).toContain('veryfi is not a kafkats command')
    expect(status).toBe(2)
  })

  test('carries the licence of every package in it', () => {
    const notices = readFileSync(join(dir, 'dist/bundle/THIRD-PARTY-NOTICES.txt'), 'utf8')
    for (const name of ['@oclif/core', 'crc-32', 'ora', 'semver']) {
      expect(notices).toMatch(new RegExp(`^${name} \\d+\\.`, 'm'))
    }
    expect(notices).toContain('Permission is hereby granted')
  })

  test('has a CycloneDX list of the same packages, without a trace of where it was built', () => {
    writeSbom(dir, metafile)
    const text = readFileSync(join(dir, SBOM), 'utf8')
    const { components } = JSON.parse(text) as { components: { purl: string }[] }
    const listed = components.map(({ purl }) =>
      decodeURIComponent(purl.replace(/^pkg:npm\/|\?.*/g, '')),
    )
    const notices = readFileSync(join(dir, 'dist/bundle/THIRD-PARTY-NOTICES.txt'), 'utf8')
    const noticed = [...notices.matchAll(/^(\S+) (\d\S*) \(.*\)$/gm)].map(
      ([, name, version]) => `${name}@${version}`,
    )
    expect(new Set(listed)).toEqual(new Set(noticed))
    expect(listed.map((each) => each.replace(/@\d.*/, ''))).toEqual(
      expect.arrayContaining([
        '@aws-sdk/client-s3',
        '@oclif/core',
        'cli-table3',
        'jks-js',
        'node-forge',
        'semver',
        'tar',
      ]),
    )
    expect(text).not.toMatch(/node_modules\/|download_url|"timestamp"/)
  })

  test('has CommonJS files that all run, and give each name that they export a value', () => {
    const program = `
      for (const name of fs.readdirSync('.').filter((name) => /^(?!absent-).*\\.cjs$/.test(name))) {
        const members = Object.entries(Object.getOwnPropertyDescriptors(require('./' + name)))
        for (const [member, { value, get }] of members)
          if (!get && value === undefined && !name.startsWith('seldom-')) console.log(name, member)
      }`
    const options = { cwd: join(dir, 'dist/bundle'), encoding: 'utf8' } as const
    const loaded = spawnSync(process.execPath, ['--input-type=commonjs', '-e', program], options)
    expect(loaded).toMatchObject({ stdout: '', stderr: '', status: 0 })
  })

  test('has a file for every command', () => {
    const files = readdirSync(join(dir, 'dist/bundle'))
    for (const name of readdirSync(join(ROOT, 'src/commands'), { recursive: true }) as string[]) {
      if (!name.endsWith('.ts')) continue
      expect(files).toContain(bundledCommand(name.replace(/\.ts$/, '')))
    }
  })
})

test('imports of a CommonJS module become calls that load once', () => {
  const text = `const fs_1 = __importDefault(require("./fs"));
const b_1 = require("b");
exports.Flags = __importStar(require("./flags"));
function f() { return new b_1.B(fs_1.default, x.b_1); }`
  const loaded: string[] = []
  const load = (name: string): object => {
    loaded.push(name)
    return { default: name, B: class {} }
  }
  const exported: Record<string, unknown> = {}
  const make = compileFunction(`${loadingOnFirstUse(text)}; return f`, [
    'require',
    'exports',
    '__importDefault',
    '__importStar',
    'x',
  ]) as (...args: unknown[]) => () => unknown
  const same = (value: unknown): unknown => value
  const f = make(load, exported, same, same, { b_1: 1 })
  expect(loaded).toEqual([])
  f()
  f()
  expect(loaded).toEqual(['b', './fs'])
  expect(exported['Flags']).toMatchObject({ default: './flags' })
})
