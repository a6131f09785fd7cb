import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, sep } from 'node:path'
import { Script } from 'node:vm'
import { checksum, type FileCode, type StoredCode } from './stored-code.ts'

/** A script of `node:vm` cannot import a user's module. This file of the bundle can, because Node loads it. */
export const IMPORTER = 'seldom-import.cjs'

let trials = 0

interface LoadedFile {
  readonly script: Script
  readonly sourceChecksum: number
  /** Whether V8 took stored code for it. */
  readonly wasStored: boolean
}

/**
 * Loads the CommonJS files of the bundle with the code that V8 compiled for them in an earlier run. Node's own compile cache is
 * taken before a file runs, so it lacks nearly all functions.
 */
export class BundleLoader {
  /** What the files of the bundle get as their `require`. */
  readonly #require: NodeJS.Require
  readonly #bundle: string
  readonly #stored: StoredCode
  readonly #loaded = new Map<string, LoadedFile>()
  readonly #exports = new Map<string, unknown>()

  constructor(bundle: string, stored: StoredCode) {
    this.#bundle = bundle
    this.#stored = stored
    const nodeRequire = createRequire(join(bundle, IMPORTER))
    const require = (id: string): unknown => {
      // Files of the bundle name each other by relative paths, and oclif names them by absolute ones.
      const prefix = ['./', bundle + sep].find((each) => id.startsWith(each))
      if (prefix === undefined || id.endsWith(IMPORTER)) return nodeRequire(id)
      return this.load(id.slice(prefix.length))
    }
    this.#require = Object.assign(require, nodeRequire)
  }

  /** The exports of a file, which runs at the first call. */
  load(name: string): unknown {
    return this.#exports.get(name) ?? this.#run(name)
  }

  /** Whether a file had to be compiled without stored code. */
  get hasCompiled(): boolean {
    return this.#loaded.values().some(({ wasStored }) => !wasStored)
  }

  /** The code of all functions that have run so far, and the stored code of the files that this run did not need. */
  code(): StoredCode {
    const own = Array.from(this.#loaded, ([name, file]): [string, FileCode] => [
      name,
      { sourceChecksum: file.sourceChecksum, code: file.script.createCachedData() },
    ])
    const others = this.#stored.entries().filter(([name]) => !this.#loaded.has(name))
    return new Map([...own, ...others])
  }

  /** Whether V8 takes the stored code of a file. It would not look at it for a script that it knows, so this one has another name. */
  fits(name: string): boolean {
    return this.#compile(name, `trial ${trials++}`).wasStored
  }

  #compile(name: string, filename: string): LoadedFile {
    const source = readFileSync(join(this.#bundle, name))
    const sourceChecksum = checksum(source)
    const stored = this.#stored.get(name)
    // V8 compares only the length of a source.
    const cachedData = stored?.sourceChecksum === sourceChecksum ? stored.code : undefined
    const text = `(function(exports,require,module,__filename,__dirname){${source.toString()}\n})`
    const script = new Script(text, { filename, ...(cachedData && { cachedData }) })
    return { script, sourceChecksum, wasStored: script.cachedDataRejected === false }
  }

  #run(name: string): unknown {
    const path = join(this.#bundle, name)
    const file = this.#compile(name, path)
    this.#loaded.set(name, file)
    const module = { exports: {} }
    const run = file.script.runInThisContext() as (...given: unknown[]) => void
    run(module.exports, this.#require, module, path, this.#bundle)
    this.#exports.set(name, module.exports)
    return module.exports
  }
}
