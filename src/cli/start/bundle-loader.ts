/**
 * Loads the bundled command line with V8's code cache, so that a command starts without compiling
 * its functions again. cli/start/stored-code.ts keeps that cache in files.
 */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, sep } from 'node:path'
import { Script } from 'node:vm'
import { checksum, type FileCode, type StoredCode } from './stored-code.ts'

/**
 * The one file of the bundle that Node itself loads. A script of `node:vm` cannot import a user's
 * module, so the other files do that through this one.
 */
export const IMPORTER = 'seldom-import.cjs'

/** Counts the calls of `BundleLoader.fits`, to give each of their scripts a new name. */
let fitTestCount = 0

interface LoadedFile {
  readonly script: Script
  readonly sourceChecksum: number
  /** Whether V8 has accepted the cached code for this file. */
  readonly wasStored: boolean
}

/**
 * Loads the CommonJS files of the bundle with the code that V8 compiled for them in an earlier run.
 * Node's own compile cache is not used, because it is made before a file runs, and so lacks nearly
 * all functions, which V8 compiles lazily.
 */
export class BundleLoader {
  /**
   * The `require` that the files of the bundle get. It loads other files of the bundle through this
   * class, and everything else through Node.
   */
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

  /** Returns the exports of a file of the bundle. The file runs at the first call. */
  load(name: string): unknown {
    return this.#exports.get(name) ?? this.#run(name)
  }

  /** Whether at least one loaded file had to be compiled without cached code. */
  get hasCompiled(): boolean {
    return this.#loaded.values().some(({ wasStored }) => !wasStored)
  }

  /**
   * Returns the cache to store: the code of all functions that have been compiled so far, and the
   * earlier code of the files that this run did not load.
   */
  code(): StoredCode {
    const own = Array.from(this.#loaded, ([name, file]): [string, FileCode] => [
      name,
      { sourceChecksum: file.sourceChecksum, code: file.script.createCachedData() },
    ])
    const others = this.#stored.entries().filter(([name]) => !this.#loaded.has(name))
    return new Map([...own, ...others])
  }

  /**
   * Returns whether V8 accepts the cached code of a file, without running it. V8 ignores cached
   * code for a script that it already knows, so the test compiles it under a new name.
   */
  fits(name: string): boolean {
    return this.#compile(name, `trial ${fitTestCount++}`).wasStored
  }

  #compile(name: string, filename: string): LoadedFile {
    const source = readFileSync(join(this.#bundle, name))
    const sourceChecksum = checksum(source)
    const stored = this.#stored.get(name)
    // V8 checks only the length of the source, so a changed source must be detected here.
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
