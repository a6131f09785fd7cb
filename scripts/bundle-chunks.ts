/** Decides which of our modules share a file of the bundle. A start pays for each file that it loads, and for each byte. */
import type { Plugin } from 'esbuild'
import { readFileSync } from 'node:fs'
import { dirname, join, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

const SRC = fileURLToPath(new URL('../src', import.meta.url))
const STORAGE_INDEX = join(SRC, 'storage/index.ts')

/** Programs start with these modules. */
const PROGRAMS = ['open-log/open', 'operations/index', 'server/index', 'index']
/** A command may load modules that only an earlier one needs, so the small ones come first. One that is not here counts as the last. */
const COMMANDS = [
  'read',
  'redact',
  'segments',
  'stats',
  'metadata',
  'serve',
  'export',
  'dump-index',
  'topics',
  'append',
  'retain',
  'verify',
  'recover',
]

/**
 * esbuild makes a chunk for each set of entry points that share a module, and `read` would load a hundred of them. So a module
 * that imports from another group imports all of that group, which makes the group one chunk.
 *
 * @param groups the name of each module's group, by the module's path
 */
export function ownModules(groups: ReadonlyMap<string, string> = new Map()): Plugin {
  return {
    name: 'own-modules',
    setup(run) {
      run.onResolve({ filter: /^group:/ }, ({ path }) => ({ path, namespace: 'group' }))
      run.onLoad({ filter: /^group:/, namespace: 'group' }, ({ path: name }) => {
        const members = [...groups.keys()].filter((path) => groups.get(path) === name)
        return { contents: importsOf(members), resolveDir: SRC }
      })
      run.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        if (!path.startsWith(SRC + sep)) return undefined
        const { text, imports } = sourceAt(path)
        const used = imports.flatMap((each) => groups.get(each) ?? [])
        const others = new Set(used.filter((name) => name !== groups.get(path)))
        return { contents: importsOf(others) + text, loader: 'ts' }
      })
    },
  }
}

const importsOf = (paths: Iterable<string>): string =>
  Array.from(paths, (path) => `import {} from ${JSON.stringify(path)};`).join('')

/** Modules are in one group if the same programs load them, and the same command is the first to load them. */
export function moduleGroups(): Map<string, string> {
  const programs = PROGRAMS.map(loadedBy)
  const groups = new Map<string, string>()
  for (const command of COMMANDS) {
    for (const path of loadedBy(`commands/${command}`)) {
      const users = PROGRAMS.filter((_, at) => programs[at]?.has(path))
      if (groups.has(path)) continue
      // Every command loads the groups of `read`, so there must be few.
      if (command === 'read') groups.set(path, `group:read,${users[0] ?? ''}`)
      else if (users.length > 0) groups.set(path, `group:${command},${users.join()}`)
    }
  }
  return groups
}

/** The paths of our modules that a module loads before it runs, and its own. */
function loadedBy(module: string): Set<string> {
  const found = new Set([join(SRC, `${module}.ts`)])
  for (const path of found) for (const each of sourceAt(path).imports) found.add(each)
  return found
}

const OWN_IMPORT = /(?:^|;)(?:import|export) (?:\{[^}]*\}|\*|\* as \w+|\w+) from '([^']+\.ts)'/gm
const STORAGE_EXPORTS = storageExports()
const sources = new Map<string, { text: string; imports: string[] }>()

function sourceAt(path: string): { text: string; imports: string[] } {
  const known = sources.get(path)
  if (known !== undefined) return known
  const text = withDirectImports(readFileSync(path, 'utf8'), dirname(path))
  const imports = Array.from(text.matchAll(OWN_IMPORT), ([, from = '']) =>
    resolve(path, '..', from),
  )
  sources.set(path, { text, imports })
  return { text, imports }
}

/** Maps each value that `storage/index.ts` exports to its module. */
function storageExports(): ReadonlyMap<string, string> {
  const names = new Map<string, string>()
  const text = readFileSync(STORAGE_INDEX, 'utf8').replace(/\/\*[^]*?\*\//g, '')
  const rest = text.replace(/export (type )?\{([^}]*)\} from '([^']+)'/g, (_, type, list, from) => {
    if (type === undefined) {
      for (const name of namesIn(String(list)))
        names.set(name, join(dirname(STORAGE_INDEX), String(from)))
    }
    return ''
  })
  if (rest.trim() !== '')
    throw new Error(`${STORAGE_INDEX} holds more than "export { … } from": ${rest}`)
  return names
}

/** Values in the braces of an import or export; types are gone at run time. */
function namesIn(list: string): string[] {
  const names = list.split(',').map((name) => name.trim())
  return names.filter((name) => name !== '' && !name.startsWith('type '))
}

const STORAGE_INDEX_IMPORT = /(import|export) \{([^}]*)\} from '([^']*storage\/index\.ts)'/g

/**
 * Replaces imports of `storage/index.ts` with imports of the modules that it exports from. Otherwise esbuild makes every command
 * and worker thread load the whole engine. That saves 21 million instructions.
 */
function withDirectImports(text: string, dir: string): string {
  return text.replace(STORAGE_INDEX_IMPORT, (line, verb: string, list: string, from: string) => {
    if (join(dir, from) !== STORAGE_INDEX) return line
    const imports = namesIn(list).map((name) => {
      const [original = name] = name.split(' as ')
      const module = STORAGE_EXPORTS.get(original)
      if (module === undefined)
        throw new Error(`${dir}: storage/index.ts does not export ${original}`)
      return `${verb} { ${name} } from '${module.split(sep).join('/')}'`
    })
    // As many lines as before, for the source map.
    return imports.join(';') + line.replace(/[^\n]/g, '')
  })
}
