/**
 * Turns the chunks of the command line into CommonJS. V8's code of an ES module cannot be stored after it has run, and esbuild
 * splits only ES modules into chunks. Its own conversion would put a getter between a chunk and every name that it imports.
 */
import { init, parse, type StaticImport } from 'es-module-lexer'
import { transform } from 'esbuild'
import { isBuiltin } from 'node:module'
import { basename } from 'node:path'
import { IMPORTER } from '../src/cli/start/bundle-loader.ts'

/** A chunk and its source map. */
export interface Chunk {
  readonly code: string
  readonly map: string
}

/** The text of {@link IMPORTER}. */
export const IMPORTER_TEXT = 'module.exports = (url) => import(url)\n'

/** Node has loaded these modules before any program runs. The others are loaded at their first use. */
const ALREADY_LOADED = /^(node:)?(buffer|events|fs|module|path|process|timers|url|util|vm)$/

/** This name is as long as `import`, so that nothing moves in the source map. */
const IMPORT = '$mport'
const IMPORT_FUNCTION =
  `const ${IMPORT}=(path)=>path.startsWith("./")` +
  `?Promise.try(require,path.replace(/js$/,"cjs")):require("./${IMPORTER}")(path);`
const IMPORT_META =
  'const $meta={url:require("node:url").pathToFileURL(__filename).href,filename:__filename,dirname:__dirname};'

const commonJsName = (path: string): string => path.replace(/\.js$/, '.cjs')

/** @param chunks by their paths, which all lie in one directory */
export async function asCommonJs(chunks: ReadonlyMap<string, Chunk>): Promise<Map<string, Chunk>> {
  await init()
  const late = new Set<string>()
  for (const [path, { code }] of chunks) if (hasLateValues(code)) late.add(`./${basename(path)}`)
  const converted = Array.from(
    chunks,
    async ([path, chunk]) => [commonJsName(path), await convert(path, chunk, late)] as const,
  )
  return new Map(await Promise.all(converted))
}

/**
 * The variables of a package that is both imported and required get their values after the chunk has run. All other names are
 * imported by value, which is why the linter forbids `export let`.
 */
const hasLateValues = (code: string): boolean => code.includes('=__esm(')

async function convert(path: string, chunk: Chunk, late: ReadonlySet<string>): Promise<Chunk> {
  const [imports, exports] = parse(chunk.code, path)
  const code = new EditedText(chunk.code)
  const head = new Set(['"use strict";'])
  const define: Record<string, string> = {}
  for (const [at, each] of imports.entries()) {
    if (each.type === 'import-meta') {
      head.add(IMPORT_META)
      code.overwrite(each.start, each.end, '$meta')
    } else if (each.type === 'dynamic') {
      // That is an entry point of the library. It would be loaded as an ES module, with a second copy of every class.
      if (each.specifier?.startsWith('../') === true)
        throw new Error(`${path} imports ${each.specifier}; import the module behind it`)
      head.add(IMPORT_FUNCTION)
      code.overwrite(each.importStart, each.importStart + IMPORT.length, IMPORT)
    } else {
      head.add(requireOf(each, bindingsOf(chunk.code, each), `$module${at}`))
      code.overwrite(each.importStart, each.importEnd, '')
    }
  }

  function requireOf({ specifier }: StaticImport, bindings: Binding[], module: string): string {
    const isOwn = !isBuiltin(specifier)
    const load = `require("${isOwn ? commonJsName(specifier) : specifier}")`
    const isDeferred = !isOwn && !ALREADY_LOADED.test(specifier)
    // The default export of one of Node's modules is the module.
    const member = (name: string): string =>
      name === '*' || (name === 'default' && !isOwn) ? '' : `.${name}`
    if (!isDeferred && !late.has(specifier)) {
      const values = bindings.map(([name, local]) => `,${local}=${module}${member(name)}`)
      return `const ${module}=${load}${values.join('')};`
    }
    const holder = isDeferred ? `${module}.exports` : module
    for (const [name, local] of bindings) define[local] = holder + member(name)
    return isDeferred
      ? `const ${module}={loaded:void 0,get exports(){return this.loaded??=${load}}};`
      : `const ${module}=${load};`
  }

  // esbuild lists a chunk's exports at its end. The chunk of a CommonJS package exports one expression.
  const exported = [...new Set(exports.map((each) => each.exportStart))].flatMap((start) => {
    const [text, list] = /^export\s*(?:default\b|\{([^}]*)\})/.exec(chunk.code.slice(start)) ?? []
    if (text === undefined) throw new Error(`${path} has an export of an unknown form`)
    code.overwrite(start, start + text.length, list === undefined ? 'var $default=' : '')
    return pairsIn(list ?? '$default as default')
  })
  const isLate = hasLateValues(chunk.code)
  const members = exported.map(([local, name]) =>
    isLate ? `get ${name}(){return ${local}}` : `${name}:${local}`,
  )
  const map = JSON.parse(chunk.map) as { mappings: string }
  // The head takes a line of its own.
  map.mappings = `;${map.mappings}`
  const source = [
    [...head].join(''),
    code.toString().replace(/^\/\/# sourceMappingURL=.*/m, ''),
    `module.exports={${members.join()}};`,
    `//# sourceMappingURL=data:application/json;base64,${Buffer.from(JSON.stringify(map)).toString('base64')}`,
  ].join('\n')
  const options = { minifyWhitespace: true, lineLimit: 200, sourcesContent: false }
  const result = await transform(source, { ...options, define, sourcemap: true })
  const link = `//# sourceMappingURL=${basename(commonJsName(path))}.map\n`
  return { code: inAscii(result.code) + link, map: result.map }
}

/** esbuild leaves other characters in regular expressions and tagged templates. One of them makes V8 keep all of a source in UTF-16. */
function inAscii(code: string): string {
  const meaningChanges = /(?:\\|String\.raw`[^`]*)[^\0-\x7f]/.exec(code)
  if (meaningChanges !== null) throw new Error(`write an escape in: ${meaningChanges[0]}`)
  return code.replace(
    /[^\0-\x7f]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

/** `*` stands for the whole module. */
type Binding = readonly [name: string, local: string]

function bindingsOf(code: string, { importStart, start }: StaticImport): Binding[] {
  const clause = code.slice(importStart + 'import'.length, start).replace(/(from\s*)?"$/, '')
  const [outside = '', inside = ''] = clause.split(/[{}]/)
  return [
    ...pairsIn(outside).map(([name, local]): Binding => [name === '*' ? name : 'default', local]),
    ...pairsIn(inside),
  ]
}

/** Reads a list such as `a, b as c`. */
function pairsIn(list: string): (readonly [string, string])[] {
  const pairs = list.matchAll(/([\w$]+|\*)(?:\s*\bas\s+([\w$]+))?/g)
  return Array.from(pairs, ([, first = '', second = first]) => [first, second])
}

/** A text in which ranges are overwritten, and all else keeps its line and column. */
class EditedText {
  readonly #text: string
  readonly #edits = new Map<number, { end: number; by: string }>()

  constructor(text: string) {
    this.#text = text
  }

  overwrite(start: number, end: number, by: string): void {
    this.#edits.set(start, { end, by })
  }

  toString(): string {
    let result = ''
    for (const [start, { end, by }] of [...this.#edits].sort(([a], [b]) => a - b)) {
      const blanks = this.#text.slice(start + by.length, end).replace(/[^\n]/g, ' ')
      result += this.#text.slice(result.length, start) + by + blanks
    }
    return result + this.#text.slice(result.length)
  }
}
