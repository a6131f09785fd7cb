/**
 * Bundles the library and the command line, so that they start with a few files instead of hundreds. The library's entry points
 * have the same paths in `dist` as in `src`. `dist/bundle` has `start.cjs`, a file for each command and each worker, and chunks
 * of what they share: ES modules for the library and the workers, and CommonJS for the command line. It is the first step of `npm run build`; `bin/dev.js` does it for the sources as they are.
 *
 * Native modules are not bundled: the sources load them on first use, and they are installed as dependencies. Other packages that
 * few commands need have files of their own here, loaded on first use, too.
 *
 * A module's text is changed only to mend a fault, or for a measured gain. Each gain below is how many more instructions `dump-index` of a small
 * index took before that change. With all of them it takes 669 million on Node 20.20, and two equal builds differ by 1 million:
 *
 *   valgrind --tool=cachegrind --cache-sim=no node --predictable --no-opt --hash-seed=1 --random-seed=1 --no-memory-reducer \
 *     --min-semi-space-size=64 --max-semi-space-size=64 bin/run.js dump-index \
 *     fixtures/broker-4.1.0/orders-none-0/00000000000000000000.index
 */
import { Plugin } from '@oclif/core'
import { build, type Metafile, type OutputFile, type Plugin as BuildPlugin } from 'esbuild'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundledWorker, WORKERS } from '../src/base/platform/worker-entry.ts'
import { IMPORTER } from '../src/cli/start/bundle-loader.ts'
import { moduleGroups, ownModules } from './bundle-chunks.ts'
import { asCommonJs, type Chunk, IMPORTER_TEXT } from './bundle-commonjs.ts'
import { writeSbom } from './bundle-sbom.ts'
import { LIBRARY_ENTRIES } from './library-entries.ts'
import { licenceTexts, NOTICES } from './licences.ts'

const require = createRequire(import.meta.url)
const ROOT = fileURLToPath(new URL('..', import.meta.url))
const SRC = join(ROOT, 'src')
const COMMANDS = join(SRC, 'commands')
const DIR = 'dist/bundle'

/**
 * Bundled packages try to load these, for a proxy's Negotiate, for RSA keys on an old Node and for TypeScript plugins. kafkats needs
 * none of them, and an import that stayed would make a user's bundler look for them.
 */
const ABSENT = ['kerberos', 'node-rsa', 'typescript']

/** Packages that oclif seldom uses get files of their own, so that they are not parsed. That saves 30 million instructions. */
const SELDOM = ['cli-spinners', 'ejs', 'lilconfig', 'minimatch', 'semver', 'tinyglobby']

/** Bundled CommonJS modules load Node's own with this. Like `nodeRequire`, it still works after a program's bundler. */
const REQUIRE =
  'import BundleModule from "node:module";' +
  'const require=BundleModule.createRequire.call(BundleModule,import.meta.url??__filename);'

const COMMON = {
  absWorkingDir: ROOT,
  bundle: true,
  platform: 'node',
  target: 'node26',
  alias: Object.fromEntries(ABSENT.map((name) => [name, './scripts/absent-package.cjs'])),
  legalComments: 'none', // they are in the notices
  metafile: true,
  logLevel: 'warning',
} as const

/** Bundles into `folder/dist`, and returns which source went into which file; paths are relative to this project. */
export async function bundle(dir = ROOT): Promise<Metafile> {
  const outdir = join(dir, DIR)
  const common = { ...COMMON, outdir }
  const seldom = await build({
    ...common,
    entryPoints: Object.fromEntries(SELDOM.map((name) => [seldomFile(name), seldomPath(name)])),
    format: 'cjs',
    outExtension: { '.js': '.cjs' },
  })
  const modules = {
    ...common,
    splitting: true,
    format: 'esm',
    define: { __dirname: 'import.meta.dirname' },
    write: false,
    // Names stay readable. The maps are for DEBUG=* in a clone, see bin/run.js.
    minifySyntax: true,
    minifyWhitespace: true,
    lineLimit: 200,
    sourcemap: true,
    sourcesContent: false,
  } as const
  const ofPrograms = Object.fromEntries(
    LIBRARY_ENTRIES.map(({ module }) => [module, `src/${module}.ts`]),
  )
  const ofCommandLine = {
    'bundle/run-cli': 'src/cli/run-cli.ts',
    'bundle/help': 'src/cli/help.ts',
    ...commandEntries(),
  }
  const main = await build({
    ...modules,
    outdir: dirname(outdir),
    chunkNames: 'bundle/[name]-[hash]',
    entryPoints: { ...ofPrograms, ...ofCommandLine },
    plugins: [ownModules(moduleGroups()), loadOnFirstUse],
  })
  // Workers need little of a group, so they have chunks of their own.
  const buildWorkers = (entries: Readonly<Record<string, string>>) =>
    build({
      ...modules,
      entryPoints: Object.fromEntries(
        Object.entries(entries).map(([name, module]) => [
          basename(bundledWorker(name), '.js'),
          join(SRC, `${module}.ts`),
        ]),
      ),
      plugins: [ownModules()],
    })
  // The workers for pieces and plans share much with the others, and would split their chunks into many small ones.
  const { piece, plan, ...others } = WORKERS
  const workers = await Promise.all([others, { piece }, { plan }].map(buildWorkers))
  const start = await build({
    ...common,
    entryPoints: { start: 'src/cli/start/start.ts' },
    format: 'cjs',
    outExtension: { '.js': '.cjs' },
    define: { 'import.meta.dirname': '__dirname', 'import.meta.filename': '__filename' },
    minifySyntax: true,
    minifyWhitespace: true,
  })
  const chunks = chunksOf(main, ...workers)
  const loadedFrom = (entries: object): Set<string> =>
    withImports(
      main.metafile,
      Object.keys(entries).map((name) => join(outdir, '..', `${name}.js`)),
    )
  const [ofLibrary, ofCommands] = [loadedFrom(ofPrograms), loadedFrom(ofCommandLine)]
  const commonJs = await asCommonJs(
    new Map(chunks.entries().filter(([path]) => ofCommands.has(path))),
  )
  for (const [path, chunk] of commonJs) writeChunk(path, chunk)
  writeFileSync(join(outdir, IMPORTER), IMPORTER_TEXT)
  for (const [path, { code, map }] of chunks) {
    if (ofCommands.has(path) && !ofLibrary.has(path)) continue
    const first = /\b__require=/.test(code) ? REQUIRE : ''
    writeChunk(path, { code: first + hiddenFromWebpack(code), map })
  }
  const all: Metafile = { inputs: {}, outputs: {} }
  for (const { metafile } of [seldom, start, main, ...workers]) {
    Object.assign(all.inputs, metafile.inputs)
    Object.assign(all.outputs, metafile.outputs)
  }
  writeFileSync(join(outdir, NOTICES), notices(all))
  return all
}

/** The JavaScript files of some builds, by their absolute paths. */
function chunksOf(...builds: { outputFiles: readonly OutputFile[] }[]): Map<string, Chunk> {
  const files = builds.flatMap(({ outputFiles }) => outputFiles)
  const texts = new Map(files.map(({ path, text }) => [path, text]))
  const chunks = new Map<string, Chunk>()
  for (const [path, text] of texts) {
    const map = texts.get(`${path}.map`)
    if (map !== undefined) chunks.set(path, { code: withClassNames(text), map })
  }
  return chunks
}

/** The absolute paths of some files of a build, and of all that they may import, at once or later. */
function withImports({ outputs }: Metafile, paths: readonly string[]): Set<string> {
  const byPath = new Map(Object.entries(outputs).map(([path, file]) => [resolve(ROOT, path), file]))
  const found = new Set(paths.map((path) => resolve(path)))
  for (const each of found) {
    for (const { path, external } of byPath.get(each)?.imports ?? [])
      if (external !== true) found.add(resolve(ROOT, path))
  }
  return found
}

function writeChunk(path: string, { code, map }: Chunk): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, code)
  writeFileSync(`${path}.map`, map)
}

/**
 * esbuild writes `Log=class _Log` for a class that refers to itself, and programs would see that name. A space takes the place
 * of the underscore, for the source map. esbuild's `keepNames` would cost a call for every closure.
 */
function withClassNames(text: string): string {
  const names = new Set(Array.from(text.matchAll(/\b(\w+)=\s*class _\1\b/g), ([, name]) => name))
  return text.replace(/(?<![\w$])_([A-Z][\w$]*)/g, (whole, name: string) =>
    names.has(name) ? ` ${name}` : whole,
  )
}

/** webpack would warn of each import of a computed path, such as a user's decoder, and make it fail. esbuild drops this comment from a source. */
function hiddenFromWebpack(text: string): string {
  return text.replace(/(?<=await import\()(?=[\w(])/g, '/*webpackIgnore:true*/')
}

const seldomFile = (name: string): string => `seldom-${name}`

/** As oclif finds it. */
function seldomPath(name: string): string {
  return createRequire(require.resolve('@oclif/core')).resolve(name)
}

/** The file of the bundle that holds a command, by the path of its module below the directory of commands, without `.ts`. */
export function bundledCommand(path: string): string {
  return `command-${path.split(/[\\/]/).join('-')}.cjs`
}

/** The modules of all commands, below their directory and without `.ts`. */
function commandPaths(): string[] {
  const files = readdirSync(COMMANDS, { recursive: true, encoding: 'utf8' })
  return files.filter((file) => file.endsWith('.ts')).map((file) => file.slice(0, -3))
}

function commandEntries(): Record<string, string> {
  return Object.fromEntries(
    commandPaths().map((path) => [
      `bundle/${basename(bundledCommand(path), '.cjs')}`,
      join(COMMANDS, `${path}.ts`),
    ]),
  )
}

/** Removes work of oclif that has no effect here. The build fails unless each text occurs exactly once. */
const REPLACED: Readonly<Record<string, readonly (readonly [from: string, to: string])[]>> = {
  // The check loads semver, and then fails to find oclif's package.json. Skipping it saves 31 million instructions.
  'index.js': [['\ncheckNodeVersion();\n', '\n']],
  // Collation loads ICU's tables, but ids are lower-case ASCII. Comparing them directly saves 73 million instructions.
  'config/plugin.js': [
    ['.sort((a, b) => a.id.localeCompare(b.id))', '.sort((a, b) => (a.id < b.id ? -1 : 1))'],
  ],
  'config/config.js': [
    // The search for the shell starts PowerShell on Windows, and throws for a user without an account.
    ['await (0, os_1.getShell)()', "'unknown'"],
    // Such a user has no home directory either. oclif's next choice is the temporary directory, to which anybody can write.
    [
      '(0, os_1.getHomeDir)()',
      "(() => { try { return os_1.getHomeDir() } catch { return '/' } })()",
    ],
  ],
  // The package debug loads node:tty, and prints nothing without this variable.
  'logger.js': [
    [
      '(0, debug_1.default)(namespace)',
      'process.env.DEBUG ? debug_1.default(namespace) : () => {}',
    ],
  ],
  // Reading the manifest at once needs neither node:fs/promises nor its threads.
  'util/fs.js': [['await (0, promises_1.readFile)(', '(0, node_fs_1.readFileSync)(']],
  // Detecting WSL loads node:child_process, for a field that nothing here reads. Skipping it saves 21 million instructions.
  'util/os.js': [
    [
      "return (await import('wsl-utils')).isWsl ? 'wsl' : (0, node_os_1.platform)();",
      'return (0, node_os_1.platform)();',
    ],
  ],
}

/**
 * oclif's modules are CommonJS made by TypeScript, which loads each import at once. The names that TypeScript gives to imports
 * are unique (`errors_1`), so each becomes a call that loads on first use. That saves 78 million instructions.
 */
const loadOnFirstUse: BuildPlugin = {
  name: 'load-on-first-use',
  setup(run) {
    run.onResolve({ filter: new RegExp(`^(${SELDOM.join('|')})$`) }, ({ path, kind }) => {
      if (kind !== 'require-call') return undefined
      return { path: `./${seldomFile(path)}.cjs`, external: true }
    })
    run.onLoad({ filter: /@oclif[\\/]core[\\/]lib[\\/].*\.js$/ }, ({ path }) => {
      const name = path.split(sep).join('/').split('/@oclif/core/lib/').at(-1) ?? ''
      let text = readFileSync(path, 'utf8')
      for (const [from, to] of REPLACED[name] ?? []) {
        if (text.split(from).length !== 2) throw new Error(`${path} no longer has: ${from}`)
        text = text.replace(from, () => to)
      }
      return { contents: loadingOnFirstUse(text), loader: 'js' }
    })
  },
}

const IMPORT =
  /^(?:const|var) (\w+_\d+) = ((?:__importDefault\(|__importStar\()?require\("[^"]+"\)\)?);$/gm
const REEXPORT = /^exports\.(\w+) = (__importStar\(require\("[^"]+"\)\));$/gm

/** {@link loadOnFirstUse} for the text of one module. */
export function loadingOnFirstUse(text: string): string {
  const names: string[] = []
  let changed = text.replace(IMPORT, (_, name: string, load: string) => {
    names.push(name)
    return `let loaded$${name}; const load$${name} = () => loaded$${name} ??= ${load};`
  })
  for (const name of names) {
    // In parentheses because of `new errors_1.CLIError()`.
    changed = changed.replace(new RegExp(`(?<![\\w$.])${name}\\b`, 'g'), () => `(load$${name}())`)
  }
  return changed.replace(
    REEXPORT,
    (_, name: string, load: string) =>
      `let loaded$${name}; Object.defineProperty(exports, "${name}", ` +
      `{ enumerable: true, get: () => loaded$${name} ??= ${load} });`,
  )
}

/** The licences of the packages whose code is in the bundle. */
function notices(metafile: Metafile): string {
  const inputs = Object.values(metafile.outputs).flatMap((output) => Object.keys(output.inputs))
  const dirs = new Set(
    inputs.flatMap((path) => /^(.*node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(path)?.[1] ?? []),
  )
  const texts = licenceTexts([...dirs].map((dir) => join(ROOT, dir)))
  return `dist/bundle holds code of the packages below.\n\n${texts}`
}

/** A module that exports all commands of the bundle by id, for oclif to describe them. */
const ALL_COMMANDS = 'all-commands.cjs'

/** Writes `folder/oclif.manifest.json`: what oclif has to know of the commands without loading them. */
async function writeManifest(dir: string): Promise<void> {
  const files = new Map(
    commandPaths().map((path) => [
      path
        .replace(/[\\/]index$/, '')
        .split(/[\\/]/)
        .join(':'),
      bundledCommand(path),
    ]),
  )
  const all = join(dir, DIR, ALL_COMMANDS)
  const lines = Array.from(files, ([id, file]) => `'${id}': require('./${file}').default,`)
  writeFileSync(all, `exports.default = {\n${lines.join('\n')}\n}\n`)
  const pjson = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { oclif: object }
  const commands = { strategy: 'explicit', target: `./${DIR}/${ALL_COMMANDS}` }
  const plugin = new Plugin({
    root: dir,
    type: 'core',
    pjson: { ...pjson, oclif: { ...pjson.oclif, commands } } as never,
    errorOnManifestCreate: true,
    ignoreManifest: true,
    respectNoCacheDefault: true,
  })
  await plugin.load()
  rmSync(all)
  const { manifest } = plugin
  for (const [id, command] of Object.entries(manifest.commands)) {
    Object.assign(command, { isESM: false, relativePath: [...DIR.split('/'), files.get(id)] })
  }
  writeFileSync(join(dir, 'oclif.manifest.json'), `${JSON.stringify(manifest)}\n`)
}

if (import.meta.main) {
  const [, , dir = ROOT] = process.argv
  const metafile = await bundle(dir)
  await writeManifest(dir)
  // The bundle of bin/dev.js is not shipped, and somebody is waiting for it.
  if (dir === ROOT) writeSbom(dir, metafile)
}
