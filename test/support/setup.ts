// Vitest runs this before each test file, and what it imports once in each worker.
import * as fc from 'fast-check'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { promisify } from 'node:util'
import { afterAll, afterEach } from 'vitest'
import { endFile, endTest } from './cleanup.ts'
import './equal-buffers.ts'
import { temporaryDir } from './dirs/temporary.ts'
import { EXHAUSTIVE } from './part.ts'
import './released-frames.ts'

/** Variables that change what a command prints or how it ends. A test sets those that it is about. */
const TERMINAL_VARIABLES = [
  'CI',
  'COLUMNS',
  'DEBUG',
  'FORCE_COLOR',
  'NODE_OPTIONS',
  'NO_COLOR',
  'OCLIF_COLUMNS',
  'TERM',
]
for (const name of TERMINAL_VARIABLES) Reflect.deleteProperty(process.env, name)

// Hints are quoted for the user's shell.
process.env['SHELL'] = '/bin/bash'

// A restore keeps its journal there.
process.env['XDG_STATE_HOME'] = temporaryDir()

/** One seed for everything that is drawn: test/support/before-all.ts. */
const seed = process.env['SEED']
if (seed !== undefined) fc.configureGlobal({ ...fc.readConfigureGlobal(), seed: Number(seed) })

/**
 * The power stays on, and a quarter of the time would go into waiting for the disk. Whether the
 * right files are synced is tested with `FaultFileSystem` and `durability/watch.ts`. Processes
 * that tests start do sync.
 */
if (!EXHAUSTIVE) {
  fs.fsyncSync = (fd) => void fs.fstatSync(fd)
  syncBuiltinESMExports()
}

// The sources promisify `fs.fsync` when they are loaded, and must reach a later recorder too.
Object.defineProperty(fs.fsync, promisify.custom, {
  configurable: true,
  value: (fd: number) =>
    new Promise<void>((resolve, reject) => {
      fs.fsync(fd, (error) => (error ? reject(error) : resolve()))
    }),
})

afterEach(endTest)
afterAll(endFile)
